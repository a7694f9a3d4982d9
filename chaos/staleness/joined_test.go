package staleness

import (
	"strings"
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestJoinedEdgeIsNoPass(t *testing.T) {
	edges := []*adminv1.Place{{Id: "edge1", Kind: "edge"}, {Id: "edge2", Kind: "edge"}}
	for count, want := range map[int]bool{1: false, 2: true} {
		r := Result{Commits: 1, Questions: []Question{{Changed: true, Windows: []Window{{Place: "edge1", State: Changed}}}}}
		r.NoteJoinedPlaces(edges[:1], edges[:count])
		verdict := r.Judge(nil)
		if summary := verdict.Summary(); strings.Contains(summary, "not proven, because edge2 joined") != want {
			t.Errorf("with %d edges after the command, got %q, want a doubt: %t", count, summary, want)
		}
	}
}

func TestUnlistedEdgeIsNoPass(t *testing.T) {
	r := Result{Commits: 1, Questions: []Question{{Changed: true, Windows: []Window{{Place: "edge1", State: Changed}}}}}
	r.unlisted = []string{"edge3"}
	verdict := r.Judge(nil)
	if summary := verdict.Summary(); !strings.Contains(summary, "not proven, because edge3 responded") {
		t.Errorf("got %q, want a doubt about edge3", summary)
	}
}

func TestUnlistedEdgeIsNotCalledSilent(t *testing.T) {
	windows := []Window{{Place: "e1", State: NoResponse}, {Place: "e2", State: NoResponse}}
	r := Result{Commits: 1, Questions: []Question{{Changed: true, Windows: windows}}, unlisted: []string{"e2"}}
	verdict := r.Judge(nil)
	if summary := verdict.Summary(); !strings.Contains(summary, "e1 stopped") || strings.Contains(summary, "e2 stopped") {
		t.Errorf("got %q, want only e1 to have stopped responding", summary)
	}
}

// The placeholder has no address, so the measurement of a public API has no window for it.
func TestRestorePlaceholderIsNoPass(t *testing.T) {
	r := Result{Commits: 1, Questions: []Question{{Changed: true, Windows: []Window{{Place: "edge1", State: Changed}}}}}
	r.NoteJoinedPlaces([]*adminv1.Place{{Id: "unlisted~restore/edge"}}, nil)
	verdict := r.Judge(nil)
	if summary := verdict.Summary(); !strings.Contains(summary, "after postern admin places confirm") {
		t.Errorf("got %q, want a doubt about the placeholder", summary)
	}
}
