package sandbox

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func newSandbox(t *testing.T, dir string, env ...string) *Sandbox {
	t.Helper()
	s, err := New(t.Context(), Config{Command: []string{"true"}, Dir: dir, Environment: env, Log: io.Discard})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Remove() })
	return s
}

func TestWritesStayInTheCopy(t *testing.T) {
	home := writeTree(t, map[string]string{
		"work/app/a": "real", "keys/a": "real", "keys/terraform.tfstate": "real", "far/a": "real", "script": "real",
		".npmrc": "real", ".local/share/a": "real", ".local/bin/a": "real", "go/src/a": "real", ".cache/a": "real",
	})
	for link, target := range map[string]string{
		"work/app/keys": "../../keys", "keys/far": "../far", "far/loop": "../keys", "work/app/up": "..", "work/app/home": home,
		"work/app/script": "../../script", "work/app/dangling": "../../keys/new",
	} {
		if err := os.Symlink(target, filepath.Join(home, link)); err != nil {
			t.Skip(err)
		}
	}
	for _, name := range []string{"script", ".local/bin/a"} {
		if err := os.Chmod(filepath.Join(home, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	s := newSandbox(t, filepath.Join(home, "work", "app"), "HOME="+home)
	for copied, original := range map[string]string{
		s.dir + "/keys/a": "keys/a", s.dir + "/keys/far/a": "far/a", s.dir + "/up/app/a": "work/app/a", s.dir + "/script": "script",
		s.path("home/.npmrc"): ".npmrc", s.path("home/.local/bin/a"): ".local/bin/a",
	} {
		if err := os.Truncate(copied, 0); err != nil {
			t.Error(err)
		}
		if got, _ := os.ReadFile(filepath.Join(home, original)); string(got) != "real" {
			t.Errorf("%s was changed", original)
		}
	}
	if err := os.WriteFile(s.dir+"/dangling", nil, 0o600); err != nil {
		t.Error(err)
	}
	for _, name := range []string{
		home + "/keys/new", s.dir + "/keys/terraform.tfstate", s.dir + "/home/.npmrc",
		s.path("home/.local/share/a"), s.path("home/go/src/a"), s.path("home/.cache/a"),
	} {
		if exists(name) {
			t.Errorf("%s exists", name)
		}
	}
}

func TestCopyOfAWSDirectory(t *testing.T) {
	files := map[string]string{
		".aws/task-definition.json": "copied", "app/.aws/prod/appspec.yml": "copied",
		".aws/config": "", ".aws/credentials": "", ".aws/credentials.bak": "", ".aws/sso/cache/a.json": "", "app/.aws/keys.csv": "",
	}
	project := writeTree(t, files)
	if err := os.Symlink(writeTree(t, map[string]string{"a.json": ""}), filepath.Join(project, ".aws", ".aws")); err != nil {
		t.Skip(err)
	}
	files[".aws/.aws/a.json"] = ""
	s := newSandbox(t, project, "HOME="+t.TempDir())
	for name, content := range files {
		if got := exists(filepath.Join(s.dir, name)); got != (content == "copied") {
			t.Errorf("%s: copied is %v", name, got)
		}
	}
}

func TestTrimKeepsTheWorkingDirectorysPackages(t *testing.T) {
	l := &layout{Project: writeTree(t, nil)}
	c := l.newCopier(io.Discard, findSecrets(nil))
	for _, name := range strings.Fields("a b c d e f g h i j") {
		tree := filepath.Join(l.Project, name, "node_modules")
		c.linked = append(c.linked, tree)
		c.entries = append(c.entries, slices.Repeat([]entry{{from: filepath.Join(tree, "x"), size: 1 << 27}}, 8)...)
	}
	dir := filepath.Join(l.Project, "a")
	if err := c.trim(t.Context(), dir); err != nil || c.size() != maxCopyBytes || !contains(dir, c.entries[0].from) {
		t.Errorf("kept %d bytes, beginning with %s (%v)", c.size(), c.entries[0].from, err)
	}
	c.entries = []entry{{from: filepath.Join(dir, "tracked"), size: maxCopyBytes + 1}}
	if c.trim(t.Context(), dir) == nil {
		t.Error("a project above the limit was accepted")
	}
}

func TestCopyShowsProgress(t *testing.T) {
	l := &layout{Project: writeTree(t, map[string]string{"a": ""}), Copy: t.TempDir()}
	var log strings.Builder
	c := l.newCopier(&log, findSecrets(nil))
	always := make(chan time.Time)
	close(always)
	c.progress.ticks = always
	if err := c.add(t.Context(), l.Project, l.Copy); err != nil {
		t.Fatal(err)
	}
	if err := c.write(t.Context()); err != nil || !strings.Contains(log.String(), "2 of 2 files") {
		t.Errorf("got %q (%v)", log.String(), err)
	}
}
