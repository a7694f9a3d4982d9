package admin

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// `postern dev` starts from a restored state. Its edges and name servers have the same names as the saved
// ones, but are different instances.
func TestRestoredCluster(t *testing.T) {
	data, saved, restored := t.TempDir(), filepath.Join(t.TempDir(), "state"), filepath.Join(t.TempDir(), "restored")
	if _, stderr, code := onData(t, data)("admin", "snapshot", "save", saved); code != cli.ExitDid {
		t.Fatalf("save: exit %d, %s", code, stderr)
	}
	restore := snapshotRestoreCmd{File: saved, Data: restored, ID: "n1", Keys: t.TempDir()}
	err := restore.Run(t.Context(), &cli.Globals{Stdout: io.Discard, Stderr: io.Discard})
	if err == nil || !strings.Contains(err.Error(), "keys/node") {
		t.Errorf("with a directory that lacks the keys: got %v, want a hint at keys/node", err)
	}
	restore.Keys = data
	if err := restore.Run(t.Context(), &cli.Globals{Stdout: io.Discard, Stderr: io.Discard}); err != nil {
		t.Fatal(err)
	}
	status, stderr, code := onData(t, restored)("status")
	if code != cli.ExitDid || !strings.Contains(status, "version 2000000") || strings.Contains(status, "unreachable") {
		t.Errorf("exit %d, %s%s", code, status, stderr)
	}
}

func TestRestoreSaysWhatWaitsNeed(t *testing.T) {
	for want, c := range map[string]struct{ stated, bound time.Duration }{
		"postern admin places confirm":  {},
		"the cluster's first 1m0s":      {time.Second, time.Minute},
		"--max-staleness has no effect": {time.Minute, 0},
	} {
		var out strings.Builder
		restore := snapshotRestoreCmd{MaxStaleness: c.stated}
		restore.warnOfOldProcesses(&cli.Globals{Stderr: &out}, c.bound)
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in:\n%s", want, &out)
		}
	}
}
