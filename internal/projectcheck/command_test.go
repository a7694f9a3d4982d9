package projectcheck

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

var allFields = cmp.AllowUnexported(Report{}, Calls{})

// reportWith returns a report with two commands. Its sentences name commands too, and must never change.
func reportWith(ofFinding, ofAccess string) *Report {
	return &Report{
		Findings: []Finding{{Command: ofFinding, Fix: "Clear the fault with `postern fault clear`."}, {}},
		Stages:   []Stage{{Access: []Access{{Command: ofAccess}, {}}}},
		Scope:    []string{"A function that you run with `postern function serve` needs no permission."},
	}
}

func TestRemoveCommands(t *testing.T) {
	r := reportWith("postern warnings", "postern vpc why app URL")
	if !r.RemoveCommands() {
		t.Error("RemoveCommands reports that no finding had a command")
	}
	if diff := cmp.Diff(reportWith("", ""), r, allFields); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	if reportWith("", "postern vpc why app URL").RemoveCommands() {
		t.Error("RemoveCommands reports a command of a finding, but only the access had one")
	}
}

func TestPointCommandsAt(t *testing.T) {
	r := reportWith("postern warnings", "postern vpc why app URL")
	r.PointCommandsAt("http://here")
	want := reportWith("postern warnings --api http://here", "postern vpc why app URL --api http://here")
	want.Cluster = "http://here"
	if diff := cmp.Diff(want, r, allFields); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
}
