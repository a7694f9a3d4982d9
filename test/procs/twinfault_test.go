package procs_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/test/clusters"
)

// While a program runs under a fault, somebody adds the identical fault for some time. Neither fault ends the other.
func TestTimedFaultBesideAnIdenticalHeldFault(t *testing.T) {
	check := func(t *testing.T, addresses setup.Addresses) {
		l := effectLab{addresses: addresses}
		for _, fault := range []string{"api all status 503", "dns ns1 down"} {
			for lasts, remains := range map[string]bool{"1h": true, "1ms": false} {
				// The pause lets the short fault expire while the program runs.
				const program = `"$0" fault add "$1" --for "$2" && sleep 2 && "$0" fault list`
				held, err := clusters.Run(within(t, patience), binary,
					"fault", "add", fault, "--min-hits", "0", "--api", "http://"+addresses.API,
					"--", "sh", "-c", program, binary, fault, lasts)
				mustAll(t, err)
				if held.Exit != 0 || strings.Count(held.Stdout, fault) != 2 || strings.Contains(held.Stderr, "replaced") {
					t.Errorf("%s for %s: the held fault did not last: %+v", fault, lasts, held)
				}
				if listed := l.postern(t, "fault", "list").Stdout; strings.Contains(listed, fault) != remains {
					t.Errorf("%s for %s: after the program, the faults are:\n%s", fault, lasts, listed)
				}
				l.postern(t, "fault", "clear")
			}
		}
	}
	t.Run("dev", func(t *testing.T) {
		var addresses setup.Addresses
		clusters.Serve(t, exec.Command(binary, "dev", "--ports", "auto", "--nodes", "1"), &addresses)
		check(t, addresses)
	})
	t.Run("cluster up", func(t *testing.T) { check(t, up(t, t.TempDir(), "--nodes", "1", "--edges", "1").addresses) })
}
