package dnsprop

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/delivery"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// Invalid resources are reported, the others are applied, and the last valid
// version stays in effect.
func TestRejections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "instant")
		good := l.set(apiName, "127.0.0.1")
		l.vpc(7, privateDNS("10.7.1.10"))
		broken := l.change(apiName, "127.0.0.1")
		broken.Change.Id = good.GetChange().GetId()
		broken.Change.Records[0].After.Addresses = []string{"not an address"}
		stray := l.change("www.example.com.", "10.0.0.1")
		upper := l.change("A."+apiZone, "10.0.0.1")
		fresh := l.change(aliasName, "10.7.1.10")
		garbage := []byte{0xff}
		rejected := l.srv.Install(t.Context(), delivery.Update{Index: l.index + 1, Changed: []delivery.Resource{
			resource("settings", &dnsv1.Settings{Profile: "slow"}),
			resource("change/"+broken.GetChange().GetId(), broken),
			resource("change/"+stray.GetChange().GetId(), stray),
			resource("change/"+upper.GetChange().GetId(), upper),
			resource("change/other", fresh),
			resource("change/"+fresh.GetChange().GetId(), fresh),
			resource("vpc/vpc-7", &dnsv1.Vpc{Id: "vpc-7"}),
			{Name: "vpc/vpc-9", Body: garbage},
			{Name: "api/x", Body: nil},
		}})
		want := map[string]string{
			"settings":                             "slow",
			"change/" + broken.GetChange().GetId(): "not an IPv4 address",
			"change/" + stray.GetChange().GetId():  "not in a zone",
			"change/" + upper.GetChange().GetId():  "must be a lower-case host name",
			"change/other":                         "holds change",
			"vpc/vpc-7":                            "no address range",
			"vpc/vpc-9":                            "decode",
			"api/x":                                "unknown kind",
		}
		for _, r := range rejected {
			if w, ok := want[r.Resource]; !ok || !strings.Contains(r.Reason, w) {
				t.Errorf("%s rejected: %s", r.Resource, r.Reason)
			}
			delete(want, r.Resource)
		}
		if len(want) > 0 {
			t.Errorf("not rejected: %v", want)
		}
		l.expect(internet, apiName, "127.0.0.1 0")
		l.expect(internet, aliasName, "10.7.1.10 0")
		l.expect(inVPC(7, 1), apiName, "10.7.1.10 0")
	})
}

// The restored cluster has lower versions than the changes that the server has applied and cached.
func TestRewind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "aws")
		l.set(apiName, "127.0.0.1")
		backup := maps.Clone(l.sent)
		saved := l.index
		l.index += 50
		l.set(apiName, "127.0.0.2")
		time.Sleep(time.Hour)
		expect := func(address string, version uint64) {
			t.Helper()
			if got := say(l.ask(internet, apiName, dns.TypeA)); !strings.HasPrefix(got, address+" ") {
				t.Errorf("got the answer %s, want %s", got, address)
			}
			if _, got := l.versions(); got != version {
				t.Errorf("got version %d, want %d", got, version)
			}
		}
		expect("127.0.0.2", l.index)

		l.srv.Install(t.Context(), delivery.Update{Rewind: true})
		expect("127.0.0.2", 0)
		l.index = saved
		l.srv.Install(t.Context(), delivery.Update{Index: saved, Full: true, Changed: slices.Collect(maps.Values(backup))})
		expect("127.0.0.1", saved)

		l.set(apiName, "127.0.0.3")
		expect("127.0.0.1", saved)
		time.Sleep(time.Hour)
		expect("127.0.0.3", saved+1)
	})
}

func TestFullUpdateRemovesTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "aws")
		c := l.change(aliasName, eni)
		c.Change.Profile = "instant"
		l.put(c)
		l.vpc(8, nil)
		l.expect(internet, aliasName, eni+" 60")
		l.expect(inVPC(8, 1), aliasName, eni+" 60")
		kept := l.sent["settings"]
		l.index++
		if r := l.srv.Install(t.Context(), delivery.Update{Index: l.index, Full: true, Changed: []delivery.Resource{kept}}); r != nil {
			t.Fatalf("the snapshot has the rejections %v, want none", r)
		}
		// Removing a change means that the lab was reset, so the caches drop it, too.
		l.expect(internet, aliasName, "NXDOMAIN 900")
		if l.net.packets["127.8.0.2:4753"] != nil {
			t.Error("the resolver of a vpc that is gone still listens")
		}
		if m := l.ask(ns(1), apiZone, dns.TypeSOA); m.Rcode != dns.RcodeSuccess {
			t.Errorf("zone is gone: %v", m)
		}
		l.regions = nil
		l.settings()
		l.expect(ns(1), apiZone, "REFUSED")
	})
}

// A VPC with a new availability zone keeps the caches of the existing ones.
func TestAvailabilityZoneIsAdded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "aws")
		l.vpc(8, nil)
		l.expect(inVPC(8, 1), aliasName, "NXDOMAIN 900")
		l.until(insync(t, l.set(aliasName, eni)))
		l.vpc(8, func(v *dnsv1.Vpc) {
			v.Subnets = append(v.Subnets, &dnsv1.Subnet{Id: "subnet-0", Az: "us-west-2", Cidr: "10.8.3.0/24"}) // the first by its name
		})
		if got := say(l.ask(inVPC(8, 1), aliasName, dns.TypeA)); !strings.HasPrefix(got, "NXDOMAIN") {
			t.Errorf("a zone that was there: %s", got)
		}
		l.expect(inVPC(8, 3), aliasName, eni+" 60")
	})
}

// A new stream sends everything again, which must have no effect.
func TestFullUpdateOfTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "aws")
		l.vpc(8, nil)
		done := l.set(aliasName, eni)
		l.until(insync(t, done))
		l.set(apiName, "127.0.0.1")
		l.expect(inVPC(8, 1), aliasName, eni+" 60")
		zones := l.srv.zones.Load().Find(apiZone)
		timed := testutil.CollectAndCount(l.srv.metrics.programming)
		u := delivery.Update{Index: l.index, Full: true}
		for _, r := range l.sent {
			u.Changed = append(u.Changed, r)
		}
		if r := l.srv.Install(t.Context(), u); r != nil {
			t.Fatalf("the snapshot has the rejections %v, want none", r)
		}
		if got := l.srv.zones.Load().Find(apiZone).Serial(0, 1<<62); got != zones.Serial(0, 1<<62) {
			t.Errorf("serial went to %d", got)
		}
		if got := testutil.CollectAndCount(l.srv.metrics.programming); got != timed {
			t.Error("a change was timed twice")
		}
		if n := len(l.srv.tracker.propagating); n != 1 {
			t.Errorf("%d changes under way", n)
		}
		time.Sleep(10 * time.Second)
		l.expect(inVPC(8, 1), aliasName, eni+" 50") // from the cache it had
	})
}

// While no change becomes visible, the cost of an update depends only on its own changes, however many
// other changes are in progress.
func TestUpdatesVisitNewChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "aws")
		for i := range 100 {
			l.set(fmt.Sprintf("api%d.%s", i, apiZone), "127.0.0.1")
		}
		// While the changes are hidden, visiting one would dereference nil and panic.
		hidden := slices.Repeat([]*trackedChange{{}}, 100)
		swap := func() {
			l.srv.mu.Lock()
			defer l.srv.mu.Unlock()
			for i, u := range l.srv.tracker.propagating[:len(hidden)] {
				l.srv.tracker.propagating[i], hidden[i] = hidden[i], u
			}
		}
		swap()
		l.set(apiName, "127.0.0.1")
		swap()
		time.Sleep(time.Hour)
		if authorities, resolver := l.versions(); authorities[0] != l.index || resolver != l.index {
			t.Errorf("versions %v and %d, want %d", authorities, resolver, l.index)
		}
	})
}

// Before the first snapshot, the server knows nothing. It must neither deny that a name exists nor treat
// the name as foreign, because either answer would be cached.
func TestBeforeTheFirstSnapshot(t *testing.T) {
	s, err := New(Config{ID: "dns-1", Network: newMemNet(), Forward: "192.0.2.53:53"})
	if err != nil {
		t.Fatal(err)
	}
	type place struct {
		name string
		h    *message.Handler
	}
	places := []place{{"name server", s.authorityHandler(0)}, {"resolver", s.resolverHandler("public", s.public)}}
	ask := func(h *message.Handler, name string) *dns.Msg {
		t.Helper()
		packet, err := new(dns.Msg).SetQuestion(name, dns.TypeA).SetEdns0(1232, false).Pack()
		if err != nil {
			t.Fatal(err)
		}
		answer := new(dns.Msg)
		response, later := h.Handle(packet, netip.MustParseAddr("127.0.0.1"), false)
		if later != nil {
			t.Fatalf("%s is forwarded", name)
		}
		if err := answer.Unpack(response); err != nil {
			t.Fatal(err)
		}
		return answer
	}
	for _, p := range places {
		for _, name := range []string{apiName, "www.example.com."} {
			answer := ask(p.h, name)
			if answer.Rcode != dns.RcodeServerFailure || !strings.Contains(answer.String(), "no zones yet") {
				t.Errorf("%s, %s: got %v, want SERVFAIL with the reason", p.name, name, answer)
			}
		}
	}
	l := &lab{t: t, profile: "instant", index: 10, clock: propagation.ClockOf(nil)}
	c := l.change(apiName, "127.0.0.1")
	if rejected := s.Install(t.Context(), delivery.Update{Index: 10, Full: true, Changed: []delivery.Resource{
		resource("settings", &dnsv1.Settings{Profile: "instant", Regions: []string{region}}), resource("change/"+c.GetChange().GetId(), c),
	}}); rejected != nil {
		t.Fatalf("the resources %v were rejected, want none", rejected)
	}
	for _, p := range places {
		if answer := ask(p.h, apiName); answer.Rcode != dns.RcodeSuccess || len(answer.Answer) != 1 {
			t.Errorf("%s after the first snapshot: got %v", p.name, answer)
		}
	}
}

// Queries, updates and calls of Versions run at the same time, for the race
// detector.
func TestEverythingAtOnce(t *testing.T) {
	s := serving(t, nil)
	_, public := s.Addresses()
	packet, err := new(dns.Msg).SetQuestion(aliasName, dns.TypeA).Pack()
	if err != nil {
		t.Fatal(err)
	}
	h := s.resolverHandler("public", s.public)
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for range 2 {
		all.Go(func() {
			for ctx.Err() == nil {
				h.Handle(packet, netip.MustParseAddr("127.0.0.1"), false)
				s.Versions()
			}
		})
	}
	all.Go(func() {
		c := &dns.Client{}
		for ctx.Err() == nil {
			if _, _, err := c.Exchange(new(dns.Msg).SetQuestion(aliasName, dns.TypeA), public); err != nil {
				t.Error(err)
				return
			}
		}
	})
	l := &lab{t: t, profile: "aws", index: 10, clock: propagation.ClockOf(nil)}
	for i := range uint64(200) {
		c := l.change(aliasName, eni)
		v := &dnsv1.Vpc{Id: "vpc-9", LoopbackOctet: 79, Cidrs: []string{"10.9.0.0/16"}, EnableDnsSupport: i%2 == 0}
		u := delivery.Update{Index: 10 + i, Changed: []delivery.Resource{resource("change/"+c.GetChange().GetId(), c), resource("vpc/vpc-9", v)}}
		if i%5 == 0 {
			u.Removed = []string{"vpc/vpc-7"}
		}
		if r := s.Install(t.Context(), u); r != nil {
			t.Fatalf("the snapshot has the rejections %v, want none", r)
		}
		l.index = 11 + i
	}
	stop()
	all.Wait()
}
