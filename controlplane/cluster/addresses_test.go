package cluster

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestAnnouncementEndsWithItsMembership(t *testing.T) {
	var book addressBook
	book.set("n2", announcement{address: "moved:1", replaces: "old:1"})
	if got := book.get(raft.Server{ID: "n2", Address: "old:1"}); got != "moved:1" {
		t.Errorf("the member that moved is at %q, want moved:1", got)
	}
	if got := book.get(raft.Server{ID: "n2", Address: "new:1"}); got != "" {
		t.Errorf("a member with a newer address has the announced address %q", got)
	}
}
