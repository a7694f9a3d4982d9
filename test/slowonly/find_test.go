package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestFindSlowTests(t *testing.T) {
	const tests = `package p
		func TestQuick(t *testing.T)  { check(t) }
		func TestSkips(t *testing.T)  { optional.Tool(t, "curl") }
		func TestSeeded(t *testing.T) { newWorld().run() }`
	for name, c := range map[string]struct {
		helpers string
		want    []string
	}{
		"a direct call": {want: []string{"TestSkips"}},
		"a method that uses a variable": {
			helpers: "func (w world) run() { seeds() }; var seeds = func() bool { return testing.Short() }",
			want:    []string{"TestSkips", "TestSeeded"},
		},
		"TestMain": {
			helpers: "func TestMain(m *testing.M) { small = testing.Short() }",
			want:    []string{"TestQuick", "TestSkips", "TestSeeded"},
		},
	} {
		got, err := findSlowTests(fstest.MapFS{
			"p_test.go":       {Data: []byte(tests)},
			"helpers_test.go": {Data: []byte("package p; " + c.helpers)},
		})
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, c.want)
		}
	}
}

// A library that depends on -short and is missing from slowNames would keep its users' tests from ever running in full.
func TestSlowNamesListEveryLibrary(t *testing.T) {
	files, err := filepath.Glob("../*/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no libraries: %v", err)
	}
	dependsOnShort := regexp.MustCompile(`testing\.Short\(|/test/optional"`)
	for _, file := range files {
		library := filepath.Base(filepath.Dir(file))
		if strings.HasSuffix(file, "_test.go") || slices.Contains(slowNames, library) {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if dependsOnShort.Match(source) {
			t.Errorf("%s depends on -short: add %q to slowNames, and to PARTLY_QUICK in the Makefile", file, library)
		}
	}
}
