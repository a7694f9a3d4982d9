package mutants

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
)

var searchBinary = flag.String("search", "", "check that this build of controlplane/cluster/search, with the overlay, finds its mutants")

// searchMutants lists planted faults, and the checks of the search that each of them can fail.
var searchMutants = []struct {
	name   string
	checks []string
}{
	// A node of the old cluster takes over a restored cluster.
	{"any-cluster-admitted", []string{
		"acknowledged writes", "linearizability", "equal states", "progress", "catching up",
		"one leader", "log matching", "leader completeness", "durable storage",
	}},
	// Interrupted transfers leave a goroutine blocked, and the node refusing all writes.
	{"transfer-by-library", []string{"progress", "leaked goroutines"}},
	// A follower commits an entry of a former leader.
	{"commit-beyond-request", []string{"equal states", "linearizability", "acknowledged writes", "leader completeness", "log matching", "durable storage"}},
	// bbolt does not sync the log.
	{"log-without-fsync", []string{"durable storage"}},
	// A node stores its vote, but does not read it after a restart.
	{"restart-forgets-vote", []string{"one vote"}},
}

var searchFailure = regexp.MustCompile(`seed \d+, schedule \d+ of the search, fails ([a-z ]+):.*`)

// TestSearchFindsMutants runs the search from a random seed until it finds each mutant, and logs the schedules needed.
func TestSearchFindsMutants(t *testing.T) {
	if *searchBinary == "" {
		t.Skip("`make search-mutants` runs this")
	}
	for _, m := range searchMutants {
		t.Run(m.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), *searchBinary, "-test.run", "TestSearch", "-fresh", "-schedules", "5000", "-shorten", "0")
			cmd.Env = append(os.Environ(), "MUTANT="+m.name)
			output, err := cmd.CombinedOutput()
			found := searchFailure.FindSubmatch(output)
			if found == nil || !slices.Contains(m.checks, string(found[1])) {
				t.Fatalf("the search did not fail one of the checks %q (%v):\n%s", m.checks, err, output)
			}
			t.Logf("%s", found[0])
		})
	}
}
