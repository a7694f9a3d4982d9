package procs_test

import (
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
