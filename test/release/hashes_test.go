package release

import "testing"

// Nodes of the release named hashes compare their states, but do not stop when the states differ. Its edges and DNS
// servers know only their configured nodes.
const hashes = "82c66ef6ab37544356002bc2d7659ae5dadae900"

// TestUpgradeFromHashes is TestUpgrade for the release named hashes. TestData opens that release's data and backup.
func TestUpgradeFromHashes(t *testing.T) { upgrade(t, hashes, true) }
