package dns

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
)

var sunday = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func later(d time.Duration) int64 { return sunday.Add(d).UnixNano() }

func TestWriteExplanation(t *testing.T) {
	nxdomain := &dnsv1.Result{Rcode: "NXDOMAIN", NegativeTtl: 5}
	there := &dnsv1.Result{Rcode: "NOERROR", Records: []string{"a.z. 60 IN A 10.0.0.1"}}
	place := func(place, kind string, changes time.Duration, then *dnsv1.Result, outcomes ...*dnsv1.Outcome) *dnsv1.PlaceAnswer {
		p := &dnsv1.PlaceAnswer{Place: place, Kind: kind, Outcomes: outcomes, Then: then}
		if changes != 0 {
			p.ChangesAt = later(changes)
		}
		return p
	}
	answer := &adminv1.ExplainNameResponse{
		Servers: []*adminv1.NameServer{{Id: "dns1", Explanation: &dnsv1.Explanation{
			Now: later(0), Name: "a.z.", Type: "A", Omitted: 3,
			Places: []*dnsv1.PlaceAnswer{
				place("dns1-ns1", "authority", 0, nil, &dnsv1.Outcome{Result: there, Links: []*dnsv1.Link{{
					Name: "a.z.", Source: dnsv1.Source_SOURCE_AUTHORITY, Zone: "z.", ZoneId: "Z1", Authority: "ns1", Change: "C1", Index: 7, ShownAt: later(-time.Minute),
					Waiting: []*dnsv1.Waiting{{Change: "C2", Index: 8, Lost: true}, {Change: "C3", Index: 9, Overtaken: true}, {Change: "C4", Index: 10, ShownAt: later(time.Minute), Lag: int64(time.Hour)}},
				}}}),
				place("dns1-ns2", "authority", time.Minute, nxdomain, &dnsv1.Outcome{Result: &dnsv1.Result{}, Links: []*dnsv1.Link{{
					Source: dnsv1.Source_SOURCE_NONE, Faults: []*dnsv1.FaultInForce{{Id: "dns-down", Authority: "ns2"}, {Id: "dns-servfail:a.z.", Authority: "ns2", EndsAt: later(time.Minute)}},
				}}}),
				place("dns1-resolver", "resolver", 90*time.Second, there, &dnsv1.Outcome{Result: nxdomain, Links: []*dnsv1.Link{{
					Name: "a.z.", Source: dnsv1.Source_SOURCE_STALE, Authority: "ns4", Zone: "z.",
					Cached: &dnsv1.Cached{Name: "z.", Type: "TXT", Negative: true, PlantedBy: "10.0.0.9", PlantedAt: later(-time.Hour), ExpiresAt: later(-30 * time.Second), KeepUntil: later(90 * time.Second)},
				}}}),
				place("dns1-corp", "resolver", 0, nil,
					&dnsv1.Outcome{Asked: []string{"ns1", "ns3"}, Result: there, Links: []*dnsv1.Link{{Name: "a.z.", Source: dnsv1.Source_SOURCE_AUTHORITY, Zone: "z.", Authority: "ns1", By: "*.z."}}},
					&dnsv1.Outcome{Asked: []string{"ns2", "ns4"}, Result: &dnsv1.Result{Rcode: "NOERROR", Referral: []string{"ns.y."}}, Links: []*dnsv1.Link{{Name: "a.z.", Source: dnsv1.Source_SOURCE_FOREIGN}}}),
				place("dns1-vpc-1/a", "resolver", 0, nil, &dnsv1.Outcome{Links: []*dnsv1.Link{{Name: "a.z.", Source: dnsv1.Source_SOURCE_FOREIGN, Forwarded: "192.0.2.1:53"}}}),
				place("dns1-vpc-2", "resolver", 0, nil, &dnsv1.Outcome{Result: &dnsv1.Result{Rcode: "SERVFAIL"}, Links: []*dnsv1.Link{{Name: "a.z.", Source: dnsv1.Source_SOURCE_FAILURE, FailedUntil: later(4 * time.Second)}}}),
			},
		}}},
		Unreached: map[string]string{"dns2": "its stream ended"},
	}
	var out bytes.Buffer
	writeExplanation(&out, answer)
	want := `a.z. A at DNS time 2026-03-01T12:00:00Z, clock frozen

dns1-ns1
  answer   a.z. 60 IN A 10.0.0.1
    from   zone z. (Z1)
           change C1, version 7, visible since 2026-03-01T11:59:00Z
           lost: change C2, version 8, never becomes visible here
           overtaken: change C3, version 9, after which an older change took effect (dns-reorder)
           pending: change C4, version 10, visible here in 1m0s, delayed by 1h0m0s (dns-lag)
  changes  not scheduled

dns1-ns2
  answer   none: the query times out
    from   fault dns-down at ns2, until it is cleared
           fault dns-servfail:a.z. at ns2, ends in 1m0s
  changes  in 1m0s of DNS time, clock frozen: NXDOMAIN, negative TTL 5 s

dns1-resolver
  answer   NXDOMAIN, negative TTL 5 s
    from   negative cache: z. does not exist, expired 30.0s ago, served for up to 1m30s more while all name servers fail
           cached 1h0m0s ago, when 10.0.0.9 asked for TXT; the answer came from ns4 of zone z.
  changes  in 1m30s of DNS time, clock frozen: a.z. 60 IN A 10.0.0.1

dns1-corp
  answer via ns1, ns3  a.z. 60 IN A 10.0.0.1
    from               ns1 of zone z.; not cached
                       record set of *.z.
  answer via ns2, ns4  referral to ns.y.
    from               a.z. is in none of the zones here
  changes              not scheduled

dns1-vpc-1/a
  answer   forwarded to another server
    from   192.0.2.1:53; a.z. is in none of the zones here
  changes  not scheduled

dns1-vpc-2
  answer   SERVFAIL
    from   cached failure: all name servers failed for a.z., next attempt in 4.0s at the earliest
  changes  not scheduled

3 more places of dns1 are not shown; pick one with --at

Not reached: dns2 (its stream ended)
`
	if out.String() != want {
		t.Errorf("got\n%s", out.String())
	}
	j := explanationOf(answer)
	if !j.Frozen || j.Omitted != 3 || len(j.Places) != 6 || !j.Places[1].Outcomes[0].Silent || !j.Places[4].Outcomes[0].Forwarded ||
		j.Places[1].ChangesAt != "2026-03-01T12:01:00Z" || j.Places[1].ChangesAtWall != "" || j.Places[1].Then.Rcode != "NXDOMAIN" || j.Places[0].Then != nil {
		t.Errorf("explanation = %+v, want it frozen, with 3 omitted and 6 places that match the answer", j)
	}
}

// Each state is printed once, and steps that were done at the start are not
// printed.
func TestWatchTellsWhatMovesOn(t *testing.T) {
	steps := func(states ...dnsv1.ProgressState) []progress.Step {
		p := &dnsv1.ChangeProgress{Change: "C1"}
		for i, state := range states {
			p.Places = append(p.Places, &dnsv1.PlaceProgress{Place: []string{"dns1-ns1", "dns1-resolver"}[i], Kind: []string{"authority", "resolver"}[i], State: state, Until: later(time.Minute)})
		}
		return progress.Steps(&adminv1.FollowDnsChangesResponse{
			Changes: []*adminv1.DnsChangeStatus{{Id: "C1", Index: 7, Names: []string{"a.z."}}, {Id: "C0", Index: 6}},
			Servers: []*adminv1.NameServerProgress{{Id: "dns1", Progress: &dnsv1.Progress{Now: later(0), Changes: []*dnsv1.ChangeProgress{p, {Change: "C0"}}}}},
		})
	}
	const waiting, stale, done, overtaken = dnsv1.ProgressState_PROGRESS_STATE_WAITING, dnsv1.ProgressState_PROGRESS_STATE_STALE,
		dnsv1.ProgressState_PROGRESS_STATE_DONE, dnsv1.ProgressState_PROGRESS_STATE_OVERTAKEN
	var out bytes.Buffer
	g := &cli.Globals{Output: "text", Stdout: &out}
	told := map[string]string{}
	for _, states := range [][]dnsv1.ProgressState{{done, waiting}, {done, waiting}, {done, stale}, {overtaken, stale}, {done, done}} {
		tell(g, steps(states...), told)
	}
	want := `2026-03-01T12:00:00Z (DNS clock)  C0  dns1  not there yet
2026-03-01T12:00:00Z (DNS clock)  C1  dns1-resolver  may still get the older answer, DNS clock frozen
2026-03-01T12:00:00Z (DNS clock)  C1  dns1-resolver  a cache holds an older answer, DNS clock frozen
2026-03-01T12:00:00Z (DNS clock)  C1  dns1-ns1  overtaken: an older change took effect after it, DNS clock frozen
2026-03-01T12:00:00Z (DNS clock)  C1  dns1-ns1  visible
2026-03-01T12:00:00Z (DNS clock)  C1  dns1-resolver  no older answers
`
	if out.String() != want {
		t.Errorf("got\n%s", out.String())
	}
	rows := barRows(steps(waiting, done), map[string]string{"dns2": "its stream ended"})
	if len(rows) != 6 || rows[2] != "C1, version 7: a.z." || !strings.Contains(rows[3], "░") || strings.Contains(rows[4], "░") || !strings.Contains(rows[5], "not reached: its stream ended") {
		t.Errorf("progress rows:\n%s\nwant 6, with a waiting bar, a full bar and the unreached server", strings.Join(rows, "\n"))
	}
	out.Reset()
	s := cli.Screen{W: &out}
	s.Draw([]string{"one", "two"})
	s.Draw([]string{"three"})
	s.Clear()
	if got := out.String(); !strings.Contains(got, "\033[2A\033[?7lthree\033[K\033[?7h\n\033[J\033[1A\033[J") {
		t.Errorf("output = %q, want two rows replaced by one and then erased", got)
	}
}
