package role

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The Helm chart's Jobs run the commands of these tests.

func TestPeersCheck(t *testing.T) {
	startKeyed(t)
	check := func(args, wantError string) {
		t.Helper()
		var out shared
		exit := run(t.Context(), strings.Fields("admin peers check "+args), &out, &out)
		if (exit == 0) != (wantError == "") || !strings.Contains(out.String(), wantError) {
			t.Errorf("peers check %s: got exit code %d and %q, want the error %q", args, exit, out.String(), wantError)
		}
	}
	check("n1", "")
	check("n1 n2 n3", "")
	check("n2 n3", "without a running node: n1")
	check("n2 n3 --current n2", "without a running node: n1")

	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	check("n1", "the voters are unknown")
	check("n1 --current n1,n2", "the voters are unknown")
	check("n1 n2 --current n1,n2", "")
}

func TestSnapshotRotate(t *testing.T) {
	c := startKeyed(t)
	dir := t.TempDir()
	const future = "postern-29990101T000000Z.snapshot"
	for _, name := range []string{
		"mine.snapshot", "mine.snapshot.1.part",
		"postern-20200101T000000Z.snapshot", "postern-20200102T000000Z.snapshot.1.part", future,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	names := func() (names []string) {
		files, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			names = append(names, f.Name())
		}
		return names
	}
	saved := c.await(`postern-\w+\.snapshot`, "admin", "snapshot", "rotate", dir, "--keep", "2")[0]
	want := []string{"latest.snapshot", "mine.snapshot", "mine.snapshot.1.part", saved, future}
	if got := names(); !slices.Equal(got, want) {
		t.Errorf("the directory contains %v, want %v", got, want)
	}
	c.await("records", "admin", "snapshot", "inspect", filepath.Join(dir, "latest.snapshot"))

	t.Setenv("AWS_SECRET_ACCESS_KEY", "wrong")
	var out shared
	exit := run(t.Context(), []string{"admin", "snapshot", "rotate", dir, "--keep", "1"}, &out, &out)
	if got := names(); exit != 1 || !slices.Equal(got, want) {
		t.Errorf("after a refused backup: got exit code %d and %v, want 1 and %v", exit, got, want)
	}
}
