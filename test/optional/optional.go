// Package optional handles what a test needs and a machine may lack: a program, a kernel feature,
// the git history or the network.
//
// Under -short, which is how make test runs, a test that needs another program is always skipped,
// so that the result depends on Go alone. Otherwise the test probes for the capability and is
// skipped with the reason if the probe fails. CI installs everything and sets POSTERN_REQUIRE_ALL,
// which turns such a skip into a failure.
package optional

import (
	"os"
	"testing"
)

const requireAll = "POSTERN_REQUIRE_ALL"

// RequireAll reports whether no test may be left out, either for a missing tool or to save time.
func RequireAll() bool { return os.Getenv(requireAll) != "" }

// Missing skips the test with the reason, or fails the test if POSTERN_REQUIRE_ALL is set.
func Missing(t testing.TB, reason string) {
	t.Helper()
	if RequireAll() {
		t.Fatalf("%s, and %s is set", reason, requireAll)
	}
	t.Skipf("skipped: %s", reason)
}

// Long skips the test under -short. The reason says what takes long or needs more than Go.
func Long(t testing.TB, reason string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("skipped: %s; make test-all runs it", reason)
	}
}
