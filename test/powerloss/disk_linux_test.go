package powerloss

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestOnlySyncedDataSurvives(t *testing.T) {
	t.Chdir(t.TempDir())
	disk, err := Open(".")
	if err != nil {
		t.Fatal(err)
	}
	defer disk.Close()
	write := func(name, content string) error { return os.WriteFile(name, []byte(content), 0o600) }
	sync := func(name string) error {
		f, err := os.Open(name)
		return errors.Join(err, f.Sync(), f.Close())
	}
	work := func() error {
		return errors.Join(
			write("changed", "old"), sync("changed"), write("changed", "new"),
			write("temporary", "kept"), sync("temporary"), os.Rename("temporary", "renamed"),
			write("unsynced", "lost"),
			sync("."),
			write("unlisted", "lost"), sync("unlisted"),
			os.Remove("renamed"),
		)
	}
	err = InterceptSyncs(t, work, func(path string) {
		if err := disk.Sync(path); err != nil {
			t.Error(err)
		}
	})
	left := t.TempDir()
	if err := errors.Join(err, disk.CopySynced(left)); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	entries, _ := os.ReadDir(left)
	for _, entry := range entries {
		content, _ := os.ReadFile(filepath.Join(left, entry.Name()))
		got[entry.Name()] = string(content)
	}
	if diff := cmp.Diff(map[string]string{"changed": "old", "renamed": "kept", "unsynced": ""}, got); diff != "" {
		t.Errorf("the files after a power failure (-want +got):\n%s", diff)
	}
}
