package chaos

import (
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
