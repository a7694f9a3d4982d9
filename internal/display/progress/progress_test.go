package progress

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// A remark that applies to many places is printed once, and remarks that need attention come first.
func TestRemarks(t *testing.T) {
	var places []*adminv1.Place
	for i := range 200 {
		p := &adminv1.Place{Id: fmt.Sprintf("edge%d", i+1), Kind: "edge", State: "ready", Version: 42}
		switch {
		case i < 20:
			p.Version = 40
		case i == 30:
			p.State, p.Reason, p.LastContactMs = "unreachable", "silent for 3.1s", 1
		case i == 34:
			p.State, p.Reason, p.Version = "unreachable", "no contact since this leader was elected", 0
		case i == 31:
			p.State, p.Rejections = "nacked", []*adminv1.Rejection{{Resource: "stage/a/test", Reason: "no such template"}}
		case i == 32:
			p.State, p.Version = "starting", 0
		case i == 33:
			p.State, p.Reason = "degraded", "can't write its cache"
		}
		places = append(places, p)
	}
	if n := Shows(places, 42); n != 200-20-1-1-1 {
		t.Errorf("%d places show the version", n)
	}
	var got []string
	for _, r := range Remarks(places, 42) {
		got = append(got, fmt.Sprintf("%v %s: %s", r.Serious, r.Who(), r.Text))
	}
	want := `true edge31: can't be reached
true edge32: can't use stage/a/test: no such template
true edge34: can't write its cache
true edge35: no contact since this leader was elected
false edge1, edge2, edge3, edge4, edge5, edge6, edge7, edge8, edge9, edge10, edge11, edge12 and 8 more: 2 behind, at version 40
false edge33: has not reported since the leader was elected`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}
	if all := Remarks(places[100:], 42); len(all) != 0 {
		t.Errorf("places that are well: %v", all)
	}
}

func TestSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := func(d time.Duration) int64 { return time.Now().Add(d).UnixNano() }
		answer := &adminv1.FollowDnsChangesResponse{
			Changes: []*adminv1.DnsChangeStatus{{Id: "C1", Index: 7, SubmittedAtUnixNano: in(-20 * time.Second)}, {Id: "C0", Index: 6}},
			Servers: []*adminv1.NameServerProgress{{Id: "dns1", Progress: &dnsv1.Progress{Now: in(0), Changes: []*dnsv1.ChangeProgress{
				{Change: "C1", Places: []*dnsv1.PlaceProgress{
					{Place: "dns1-ns1", Kind: "authority", State: dnsv1.ProgressState_PROGRESS_STATE_DONE},
					{Place: "dns1-ns2", Kind: "authority", State: dnsv1.ProgressState_PROGRESS_STATE_WAITING, Until: in(time.Minute), UntilWall: in(time.Minute)},
					{Place: "dns1-ns3", Kind: "authority", State: dnsv1.ProgressState_PROGRESS_STATE_LOST},
					{Place: "dns1-resolver", Kind: "resolver", State: dnsv1.ProgressState_PROGRESS_STATE_STALE, Until: in(time.Minute)},
				}},
				{Change: "C0"},
			}}}},
			Rejections: []*adminv1.Rejection{{Place: "dns1-ns1", Resource: "change/C0"}},
		}
		var got []string
		for _, s := range Steps(answer) {
			got = append(got, fmt.Sprintf("%s: %s (%.2f, %v)", s.Place, s.Words(), s.Share(), s.Over()))
		}
		want := `dns1: rejected (0.00, true)
dns1-ns1: visible (1.00, true)
dns1-ns2: not visible, for 1m0s (0.25, false)
dns1-ns3: lost: deploy the API, or make the same change, again (0.00, false)
dns1-resolver: a cache holds an older answer, DNS clock frozen (0.00, false)`
		if strings.Join(got, "\n") != want {
			t.Errorf("got\n%s", strings.Join(got, "\n"))
		}
	})
}
