package fault

import (
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// The record of a fault has the same meaning as the fault.
func TestRecorded(t *testing.T) {
	for _, text := range []string{"dns ns1 down", "dns all servfail", "dns a.example lag 5m", "dns *.example lost", "dns a.example@ns3 down", "dns *.b.example@ns1 lag 1s",
		"dns ns2 slow 200ms", "dns all slow 1s 0.5%", "dns a.example servfail 30%", "dns ns1 down 30%",
		"endpoints all late 30s", "endpoints us-west-2a late 30s", "endpoints us-west-2 late 30s", "endpoints cn-north-1 late 1m"} {
		f, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		r := Record(f)
		got, ok := Recorded(&adminv1.DnsFault{Kind: r.GetKind(), Place: r.GetPlace(), Name: r.GetName(), Zone: r.GetZone(), LagMs: r.GetLagMs()})
		if !ok || got.String() != f.String() {
			t.Errorf("round trip of %s = %s, %v; want %s", text, got, ok, f.String())
		}
	}
	for _, r := range []*adminv1.DnsFault{{Kind: "eni-late", LagMs: 1000, Zone: "amazonaws.com."}, {Kind: "eni-late", LagMs: 1000, Place: "here"}} {
		if got, ok := Recorded(r); ok {
			t.Errorf("Recorded(%v) = %s, want no fault", r, got)
		}
	}
}
