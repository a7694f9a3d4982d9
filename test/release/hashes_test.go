package release

import (
	"flag"
	"testing"
)

var allReleases = flag.Bool("all-releases", false, "also upgrade from the releases that CI leaves out")

// Nodes of the release named hashes compare their states, but do not stop when the states differ. Its edges and DNS
// servers know only their configured nodes.
const hashes = "82c66ef6ab37544356002bc2d7659ae5dadae900"

// TestUpgradeFromHashes is TestUpgrade for the release named hashes. TestData opens that release's data and backup.
func TestUpgradeFromHashes(t *testing.T) {
	if !*allReleases {
		t.Skip("only make pre-release builds this release; CI upgrades from the releases before and after it")
	}
	upgrade(t, hashes, true)
}
