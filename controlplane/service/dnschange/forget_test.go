package dnschange_test

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/service/route53"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/clock"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func (l *nameLab) forget() int {
	l.Helper()
	n, err := dnschange.Forget(l.Context(), l.Config)
	return servicetest.Must(l, n, err)
}

// changes returns how many changes still matter, and how many are spent.
func (l *nameLab) changes() (live, spent int) {
	for r := range l.View().All(statev1.Type_TYPE_DNS_CHANGE) {
		if r.GetDnsChange().GetSpent() {
			spent++
		} else {
			live++
		}
	}
	return live, spent
}

func (l *nameLab) serials() uint64 {
	return l.View().Get(state.DNSHistoryKey()).GetDnsHistory().GetSerials()
}

func TestForget(t *testing.T) {
	l := newNameLab(t)
	l.Profile("aws")
	status := func(id string) string {
		answer, err := route53.New(l.Config).GetChange(l.Ctx(), &route53v1.GetChangeRequest{Id: id})
		return servicetest.Must(t, answer, err).GetChangeInfo().GetStatus()
	}
	want := func(when string, forgotten, live, spent int) {
		t.Helper()
		if n := l.forget(); n != forgotten {
			t.Errorf("%s: %d changes are forgotten, want %d", when, n, forgotten)
		}
		if gotLive, gotSpent := l.changes(); gotLive != live || gotSpent != spent {
			t.Errorf("%s: %d changes matter and %d are spent, want %d and %d", when, gotLive, gotSpent, live, spent)
		}
	}
	private := namedAPI("abcde12345", "PRIVATE")
	first := l.save(nil, namedAPI("abcde12345", "EDGE"))
	removed := l.save(namedAPI("abcde12345", "EDGE"), private)
	last := l.save(nil, namedAPI("fghij12345", "EDGE"))
	want("at once", 0, 3, 0)
	l.Now = l.Now.Add(time.Hour / 2)
	want("when all have arrived", 2, 1, 2)
	want("again", 0, 1, 2)
	if got := l.serials(); got == 0 {
		t.Error("the serials of the zones decrease")
	}
	for _, c := range []*statev1.DnsChange{first, removed, last} {
		if got := status(c.GetId()); got != "INSYNC" {
			t.Errorf("GetChange says %s", got)
		}
	}
	l.WantResolve("fghij12345.execute-api.us-west-2.amazonaws.com.", "127.0.0.1")
	l.Now = l.Now.Add(time.Hour)
	want("an hour after the submission", 2, 1, 0)
	_, err := route53.New(l.Config).GetChange(l.Ctx(), &route53v1.GetChangeRequest{Id: first.GetId()})
	servicetest.WantCode(t, err, "NoSuchChange")
}

// If the leader's clock has jumped ahead, the name servers appear to show changes that they will show only
// an hour later. Forgetting changes by that clock would remove the name until then.
func TestForgetAfterTheClockJumped(t *testing.T) {
	l := newNameLab(t)
	l.Profile("fast")
	const name = "abcde12345.execute-api.us-west-2.amazonaws.com."
	edge, private := namedAPI("abcde12345", "EDGE"), namedAPI("abcde12345", "PRIVATE")
	l.save(nil, edge)
	l.save(nil, namedAPI("fghij12345", "EDGE")) // the newest change is never forgotten
	passed := time.Minute
	start := l.Now
	l.Now = start.Add(passed)
	steady := l.Config
	steady.Now = clock.Steady(func() time.Time { return l.Now }, func() time.Duration { return passed })
	l.Now = start.Add(passed + time.Hour)
	l.save(edge, private)
	l.save(private, edge)
	passed += time.Minute
	l.Now = start.Add(passed + time.Hour)
	if _, err := dnschange.Forget(l.Context(), steady); err != nil {
		t.Fatal(err)
	}
	// Return to the time of the name servers.
	l.Now = start.Add(passed)
	l.WantResolve(name, "127.0.0.1")
}

// A change that a frozen or slow DNS clock has not reached is not forgotten, and neither is a change that
// waits for a lost change.
func TestForgetByTheDNSClock(t *testing.T) {
	l := newNameLab(t)
	frozen := &statev1.Settings{DnsProfile: "aws", DnsSeed: 1, DnsClock: &statev1.DnsClock{DnsTime: l.Now.UnixNano(), WallTime: l.Now.UnixNano()}}
	l.Cluster.Put(t, &statev1.Record{Key: state.SettingsKey().Proto(), Value: &statev1.Record_Settings{Settings: frozen}})
	api := namedAPI("abcde12345", "EDGE")
	l.save(nil, api)
	removal := l.save(api, nil)
	l.save(nil, namedAPI("fghij12345", "EDGE"))
	l.Now = l.Now.Add(1000 * time.Hour)
	if n := l.forget(); n != 0 {
		t.Errorf("%d changes are forgotten by a frozen clock", n)
	}
	lost := proto.CloneOf(removal)
	lost.Lost = true
	l.Cluster.Put(t, dnschange.Record(lost))
	l.Profile("aws")
	if n := l.forget(); n != 0 {
		t.Errorf("%d changes are forgotten though the removal is lost", n)
	}
}

// The state of an earlier release shrinks in writes of bounded size.
func TestForgetMany(t *testing.T) {
	l := newNameLab(t)
	const many = 2*dnschange.SpentKept + 123
	var puts []*statev1.Record
	for i := range many {
		at := l.Now.Add(time.Duration(i) * time.Millisecond).UnixNano()
		puts = append(puts, dnschange.Record(&statev1.DnsChange{
			Id: fmt.Sprintf("C%020d", i), Profile: "instant", Region: servicetest.Region, Attempts: []int64{at}, SubmittedAt: at,
			Records: []*statev1.RecordChange{{Name: "a.execute-api.us-west-2.amazonaws.com.", Type: "A", After: &statev1.RRset{Addresses: []string{"127.0.0.1"}}}},
		}))
	}
	l.Cluster.Put(t, puts...)
	l.Now = l.Now.Add(time.Minute)
	before := l.View().Index()
	if n := l.forget(); n != many-1 {
		t.Errorf("%d changes are forgotten, want %d", n, many-1)
	}
	if writes := int(l.View().Index() - before); writes < many/dnschange.MaxForgotten {
		t.Errorf("%d writes forget them all", writes)
	}
	if live, spent := l.changes(); live != 1 || spent != dnschange.SpentKept {
		t.Errorf("%d changes matter and %d are spent", live, spent)
	}
	if got, want := l.serials(), uint64(2*(many-1)); got != want {
		t.Errorf("the serials of the zones grow by %d, want %d", got, want)
	}
}

// A lost removal of an API's names is resubmitted, because the API can never be deployed again. Changes for
// existing APIs wait for their next deployment.
func TestOrphansArrive(t *testing.T) {
	l := newNameLab(t)
	l.Profile("aws")
	lose := func(c *statev1.DnsChange) {
		lost := proto.CloneOf(c)
		lost.Lost = true
		l.Cluster.Put(t, dnschange.Record(lost))
	}
	api := namedAPI("abcde12345", "EDGE")
	l.save(nil, api)
	lose(l.save(api, nil))
	lose(l.save(nil, namedAPI("fghij12345", "EDGE")))
	l.WantResolve("abcde12345.execute-api.us-west-2.amazonaws.com.")
	l.Now = l.Now.Add(time.Hour / 2)
	l.forget()
	l.WantResolve("abcde12345.execute-api.us-west-2.amazonaws.com.", "127.0.0.1")
	for range 3 {
		l.Now = l.Now.Add(time.Hour)
		l.forget()
	}
	l.WantResolve("abcde12345.execute-api.us-west-2.amazonaws.com.")
	l.WantResolve("fghij12345.execute-api.us-west-2.amazonaws.com.")
	if live, spent := l.changes(); live != 1 || spent != 0 {
		t.Errorf("%d changes matter and %d are spent", live, spent)
	}
}
