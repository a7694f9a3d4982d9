package browser

import (
	"errors"
	"os/exec"
	"slices"
	"testing"
)

func TestFind(t *testing.T) {
	for _, test := range []struct {
		name, os string
		has      []string // commands and files
		want     string
	}{
		{"Debian", "linux", []string{"chromium"}, "chromium"},
		{"Chrome before Edge", "linux", []string{"microsoft-edge", "google-chrome"}, "google-chrome"},
		{"macOS", "darwin", []string{"/Applications/Microsoft Edge.app/Contents/MacOS/Microsoft Edge"}, "/Applications/Microsoft Edge.app/Contents/MacOS/Microsoft Edge"},
		{"installed by a user of macOS", "darwin", []string{"/Users/ann/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"}, "/Users/ann/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"},
		{"by Homebrew", "darwin", []string{"chromium"}, "chromium"},
		{"Windows", "windows", []string{`C:\Program Files (x86)\Microsoft\Edge\Application\msedge.exe`}, `C:\Program Files (x86)\Microsoft\Edge\Application\msedge.exe`},
		{"Firefox alone", "linux", []string{"firefox"}, ""},
	} {
		got, err := Find(System{
			OS: test.os,
			LookPath: func(name string) (string, error) {
				if slices.Contains(test.has, name) {
					return name, nil
				}
				return "", exec.ErrNotFound
			},
			Exists: func(file string) bool { return slices.Contains(test.has, file) },
			Getenv: func(name string) string {
				return map[string]string{"HOME": "/Users/ann", "ProgramFiles": `C:\Program Files`, "ProgramFiles(x86)": `C:\Program Files (x86)`}[name]
			},
		})
		if got != test.want || (err != nil) != (test.want == "") || err != nil && !errors.Is(err, ErrNone) {
			t.Errorf("%s: %q, %v, want %q", test.name, got, err, test.want)
		}
	}
}
