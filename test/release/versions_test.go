package release

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/posternhq/postern/internal/buildinfo"
)

const releasesFile = "testdata/releases.txt"

// recorded is a line of releasesFile.
type recorded struct{ commit, version string }

// sharedVersion lists the only releases that may have the same version as their predecessor.
var sharedVersion = []string{"82c66ef6", "94930147"}

func readReleases(t *testing.T) (all []recorded) {
	t.Helper()
	text, err := os.ReadFile(releasesFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if commit, version, ok := strings.Cut(strings.TrimSpace(line), " "); ok && commit != "#" {
			all = append(all, recorded{commit, version})
		}
	}
	return all
}

// checkVersions returns an error unless each release has a higher version than the one before it.
func checkVersions(releases []recorded) error {
	for i, r := range releases {
		if !semver.IsValid("v" + r.version) {
			return fmt.Errorf("%s has the version %q, which is not a semantic version", r.commit, r.version)
		}
		if i == 0 || slices.Contains(sharedVersion, r.commit) {
			continue
		}
		if before := releases[i-1]; semver.Compare("v"+r.version, "v"+before.version) <= 0 {
			return fmt.Errorf("%s has the version %s, but %s was released as %s: raise Version in internal/buildinfo",
				r.commit, r.version, before.commit, before.version)
		}
	}
	return nil
}

// TestVersionIsNew checks that the current code does not call itself by the version of a recorded release.
func TestVersionIsNew(t *testing.T) {
	releases := readReleases(t)
	if err := checkVersions(append(releases, recorded{"the current code", buildinfo.Version})); err != nil {
		t.Error(err)
	}
	for _, version := range []string{releases[len(releases)-1].version, "0.9.0", "next"} {
		if checkVersions(append(releases, recorded{"later", version})) == nil {
			t.Errorf("a later release may have the version %s", version)
		}
	}
	directories, err := filepath.Glob("testdata/*/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range directories {
		if !slices.ContainsFunc(releases, func(r recorded) bool { return r.commit == filepath.Base(dir) }) {
			t.Errorf("%s belongs to no release in %s", dir, releasesFile)
		}
	}
}

// recordVersion adds the release in a work tree to releasesFile, unless the release is listed already.
func recordVersion(t *testing.T, commit, tree string) {
	releases := readReleases(t)
	if slices.ContainsFunc(releases, func(r recorded) bool { return r.commit == commit }) {
		return
	}
	source, err := os.ReadFile(filepath.Join(tree, "internal/buildinfo/buildinfo.go"))
	found := regexp.MustCompile(`const Version = "(.*)"`).FindSubmatch(source)
	if found == nil {
		t.Fatalf("%s has no version: %v", commit, err)
	}
	if err := checkVersions(append(releases, recorded{commit, string(found[1])})); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(releasesFile)
	if err != nil {
		t.Fatal(err)
	}
	write(t, releasesFile, fmt.Appendf(text, "%s %s\n", commit, found[1]))
}
