package procs_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/posternhq/postern/test/optional"
)

// failoverExperiment has a fault that only a health check meets, and deletes its API while that fault is still active.
const failoverExperiment = `title: the health check notices
method:
- {type: action, name: break, provider: {type: postern, fault: api shop status 503}}
- type: probe
  name: the check fails
  tolerance: 22
  pauses: {after: 2}
  provider:
    type: process
    path: curl
    arguments: [-fs, -A, Amazon-Route53-Health-Check-Service, --cacert, "%[1]s", --noproxy, none, --proxy, "http://internet@%[2]s",
      "https://%[3]s.execute-api.us-west-2.amazonaws.com/test/pets"]
rollbacks:
- {type: action, name: clean up, provider: {type: http, method: DELETE, url: "http://%[4]s/restapis/%[3]s"}}
`

func TestExperimentAboutAHealthCheckCleansUp(t *testing.T) {
	optional.Tool(t, "curl")
	c := up(t, t.TempDir(), "--nodes", "1", "--edges", "1")
	l := newFaultLife(t, c.addresses)
	l.deploy()
	file := filepath.Join(t.TempDir(), "failover.yaml")
	text := fmt.Appendf(nil, failoverExperiment, c.addresses.CA, c.addresses.Proxy, l.api, c.addresses.API)
	mustAll(t, os.WriteFile(file, text, 0o600))
	results := filepath.Join(t.TempDir(), "out")
	run := exec.CommandContext(within(t, patience), binary, "chaos", "run", file, "--dir", c.dir, "--out", results, "--rate", "0")
	if output, err := run.CombinedOutput(); err != nil {
		t.Errorf("got %v, want a pass:\n%s", err, output)
	}
}

// The built-in load's queries are no evidence about a program, whether the limit is a flag or a probe.
func TestOnlyAProgramThatAsksForANamePassesAFaultOfDNS(t *testing.T) {
	optional.Tool(t, "curl")
	c := up(t, t.TempDir(), "--nodes", "1", "--edges", "1")
	file := filepath.Join(t.TempDir(), "probe.yaml")
	mustAll(t, os.WriteFile(file, []byte(`title: slow names
method:
- {type: action, name: slow, pauses: {after: 3}, provider: {type: postern, fault: dns all slow 1ms, for: 2s}}
- {type: probe, name: errors, tolerance: [0, 1], provider: {type: postern, errors: own, period: during}}
`), 0o600))
	threshold := []string{"--fault", "dns all slow 1ms", "--for", "2s", "--threshold", "own errors during < 1%"}
	for _, trial := range []struct {
		args []string
		code int
		says string
	}{
		{append(threshold, "--", "curl", "-fsS", "{{url}}"), 0, "the built-in load stays off"},
		{[]string{file, "--rate", "5", "--", "true"}, 2, "use --rate 0"},
	} {
		args := append([]string{"chaos", "run", "--dir", c.dir, "--out", filepath.Join(t.TempDir(), "out")}, trial.args...)
		run := exec.CommandContext(within(t, patience), binary, args...)
		output, _ := run.CombinedOutput()
		if code := run.ProcessState.ExitCode(); code != trial.code || !bytes.Contains(output, []byte(trial.says)) {
			t.Errorf("%q: got the exit code %d, want %d and %q:\n%s", trial.args, code, trial.code, trial.says, output)
		}
	}
}
