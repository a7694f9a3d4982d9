// Package release records the interfaces that users of the releases rely on, and compares the current code with them.
//
// testdata/interfaces describes the latest release: every command with its flags, the members of JSON output, the protocols, the
// metrics, and the exported names of the Go packages that the documentation offers. testdata/data contains a data
// directory and a backup from every release, because the current code must be able to open all of them.
// testdata/releases.txt lists the versions. `make release` adds all three for a commit, using the code of that commit.
// Only the tests of upgrades need the git history.
//
// The recorded data contains access keys in AWS's form, and private keys. A temporary cluster has generated them, and they
// open nothing else.
//
// The comparison reports changes that would break a user: anything that was removed, no longer accepts the same values,
// or changed its meaning. Additions are allowed. A deliberate change is listed with its reason in
// testdata/accepted.txt.
package release

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// File returns the path of a file in the release description, for a test that runs in directory dir of this repository,
// such as "cmd/postern".
func File(dir, name string) string {
	up := strings.Repeat("../", strings.Count(dir, "/")+1)
	return filepath.Join(up, "test/release/testdata", name)
}

// ForEach runs a subtest for each described release, with the path of the named file in its description. dir is as for
// File.
func ForEach(t *testing.T, dir, name string, test func(t *testing.T, file string)) {
	t.Helper()
	files, err := filepath.Glob(File(dir, "interfaces/*/"+name))
	if err != nil || len(files) == 0 {
		t.Fatalf("no release has the file %s: %v", name, err)
	}
	for _, file := range files {
		t.Run(filepath.Base(filepath.Dir(file)), func(t *testing.T) { test(t, file) })
	}
}

// Check fails the test for each difference that is not accepted.
func Check(t testing.TB, accepted string, differences []string) {
	t.Helper()
	reasons, err := Accepted(accepted)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range differences {
		if _, ok := reasons[d]; !ok {
			t.Errorf("%s\n\tWhat was released keeps working. A deliberate change needs a line in test/release/testdata/accepted.txt.", d)
		}
	}
}

// Accepted reads the list of deliberate changes: lines of the form
// "DIFFERENCE | REASON".
func Accepted(file string) (map[string]string, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	reasons := map[string]string{}
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		difference, reason, found := strings.Cut(line, " | ")
		if !found || strings.TrimSpace(reason) == "" {
			return nil, fmt.Errorf("%s: %q has no reason: write DIFFERENCE | REASON", file, line)
		}
		reasons[strings.TrimSpace(difference)] = reason
	}
	return reasons, nil
}

// readLines reads a file that has a JSON value on each line.
func readLines[T any](file string) ([]T, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var all []T
	for line := range bytes.Lines(data) {
		var v T
		if err := json.Unmarshal(line, &v); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		all = append(all, v)
	}
	return all, nil
}

// writeLines writes a file that has a JSON value on each line.
func writeLines[T any](file string, all []T) error {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	for _, v := range all {
		if err := enc.Encode(v); err != nil {
			return err
		}
	}
	return os.WriteFile(file, out.Bytes(), 0o644)
}
