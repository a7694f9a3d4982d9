package mutants

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"

	"github.com/posternhq/postern/chaos/check"
)

// violation matches the message with which tests of controlplane/cluster report a violated guarantee.
var violation = regexp.MustCompile(`_test\.go:\d+: (.*\bguarantee (\d+): .*)`)

// test runs a test of controlplane/cluster, which uses real consensus on simulated disks. Some mutants need a disk that
// rejects one specific write, which a fault of the whole disk cannot cause under load.
func (m mutation) test(ctx context.Context) (verdicts []check.Verdict, err error) {
	most := atMost
	if m.name != "" {
		most = stuck
	}
	cmd := exec.CommandContext(ctx, *nodes, "-test.run", "^"+m.faults+"$/^files$", "-test.timeout", most.String(), "-test.v")
	cmd.Env = append(os.Environ(), "MUTANT="+m.name)
	said, err := cmd.CombinedOutput()
	for _, found := range violation.FindAllSubmatch(said, -1) {
		guarantee, _ := strconv.Atoi(string(found[2]))
		verdicts = append(verdicts, check.Verdict{Guarantee: guarantee, Result: check.Violated, Why: string(found[1])})
	}
	if err != nil && len(verdicts) == 0 {
		return nil, fmt.Errorf("%s: %w: %s", m.faults, err, said)
	}
	return verdicts, nil
}
