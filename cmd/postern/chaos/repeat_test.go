package chaos

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFlags(t *testing.T) {
	f := flags{"--var", "text=it's fine", "--seed", "7"}
	if got, want := f.String(), ` --var 'text=it'\''s fine' --seed 7`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	dir := t.TempDir()
	if err := f.keep(dir, []byte("title: t\n"), nil); err != nil {
		t.Fatal(err)
	}
	if got, err := flagsOf(dir); err != nil || !slices.Equal(got, f) {
		t.Errorf("flags read back = %q, %v; want %q", got, err, f)
	}
}

// Results of older versions can be shortened, too.
func TestOlderFlags(t *testing.T) {
	for text, want := range map[string]flags{
		`{"seed":17,"nodes":5,"edges":2,"rate":2}`: {"--sim", "--nodes", "5", "--seed", "17"},
		"": nil, // of real processes
	} {
		dir := t.TempDir()
		if text != "" {
			if err := os.WriteFile(filepath.Join(dir, "simulation.json"), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := flagsOf(dir); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v, want %q", text, got, err, want)
		}
	}
}
