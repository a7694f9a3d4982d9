package dnsprop

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/propagation"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// TestVersionsAreExact checks the guarantees of versions, and that forgetting changes affects no answer. It
// uses random histories of Postern's own names, of users' public and private zones, and of VPCs. The
// histories include all faults, restarts, and a clock that is advanced, accelerated, slowed and stopped.
//
// At version N, no place answers with data older than the changes committed up to N. No place ever answers
// with data that was not committed. Serials and versions never decrease. Once the last instant and the
// longest TTL have passed, every place has all changes.
func TestVersionsAreExact(t *testing.T) {
	seeds := uint64(12)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { newLife(t, seed).live() })
		})
	}
}

// life is one random history.
type life struct {
	*lab
	rng       *rand.Rand
	places    []*witness
	names     []string
	committed map[owner][]commit
	changed   []*dnsv1.Change
	versions  map[string]uint64 // by place
	serials   map[string]uint32 // by place and zone
	addresses int
	// answers counts the answers that were checked.
	answers int
	// forgot counts the changes that were forgotten.
	forgot int
}

// witness is a place that the test queries.
type witness struct {
	name    string
	at      vantage
	version string // the place whose version applies to it
	private bool   // it sees the private zone
	caches  bool
	ttl     time.Duration // the longest time for which its answer may be cached
}

// owner is a name as seen either by the public or by a VPC with the private zone.
type owner struct {
	private bool
	name    string
}

// commit is the result of a commit for a name: an address, or "" for none.
type commit struct {
	index   uint64
	address string
}

const (
	setTTL     = time.Minute
	longestTTL = 15 * time.Minute // negative, under the profile hostile
)

func newLife(t *testing.T, seed uint64) *life {
	profile := []string{"hostile", "aws"}[seed%2]
	f := &life{
		lab: newNamedLab(t, profile, "corp:ttl-min=90,negative-ttl-max=300,serve-stale=10m,prefetch", "office:vpc=vpc-8"),
		rng: rand.New(rand.NewPCG(seed, 1)), committed: map[owner][]commit{}, versions: map[string]uint64{}, serials: map[string]uint32{},
		names: []string{aliasName, apiName, vpce + "-x." + vpceZone, "www.example.com.", "db.example.com."},
	}
	f.seed, f.era, f.twin = seed, 1, newLab(t, profile)
	f.settings()
	f.vpc(8, associated(private1))
	f.vpc(9, nil)
	for _, z := range []*statev1.ZoneRef{public1, private1} {
		f.put(openingChange(f.lab, z))
	}
	for i := 1; i <= propagation.Authorities; i++ {
		f.places = append(f.places, &witness{name: fmt.Sprintf("ns%d", i), at: ns(i), version: fmt.Sprintf("dns-1-ns%d", i), ttl: setTTL})
	}
	for _, w := range []witness{
		{name: "public", at: internet, version: "dns-1-resolver", ttl: setTTL},
		{name: "corp", at: corp, version: "dns-1-corp", ttl: 90 * time.Second},
		{name: "office", at: office, version: "dns-1-office", ttl: setTTL, private: true},
		{name: "8a", at: inVPC(8, 1), version: "dns-1-resolver", ttl: setTTL, private: true},
		{name: "8b", at: inVPC(8, 2), version: "dns-1-resolver", ttl: setTTL, private: true},
		{name: "9a", at: inVPC(9, 1), version: "dns-1-resolver", ttl: setTTL},
	} {
		w.caches = true
		f.places = append(f.places, &w)
	}
	return f
}

// openingChange creates a zone that all places have at once.
func openingChange(l *lab, z *statev1.ZoneRef) *dnsv1.Change {
	c := l.change("unused.")
	c.Change.Profile, c.Change.Zone, c.Change.Records = "instant", z, hostedRecords(z, opening()...)
	c.Change.LostAt, c.Change.ReorderedAt, c.Change.Lag = 0, 0, nil
	return c
}

func (f *life) live() {
	for range 300 {
		switch f.rng.IntN(8) {
		case 7:
			f.forgot += f.forget()
		case 0, 1:
			f.commit()
		case 2:
			time.Sleep(time.Duration(f.rng.IntN(20)) * time.Second)
		case 3:
			time.Sleep(time.Duration(f.rng.IntN(1000)) * time.Millisecond)
		case 4:
			if f.rng.IntN(3) == 0 {
				f.clear()
			} else {
				f.fault(randomFault(f.rng, f.names))
			}
		case 5:
			f.moveClock()
		case 6:
			switch f.rng.IntN(6) {
			case 0:
				f.restart()
			case 1:
				f.associate()
			}
		}
		f.check()
	}
	f.converge()
	if f.answers < 3000 {
		f.t.Errorf("only %d answers were checked", f.answers)
	}
	if f.forgot == 0 {
		f.t.Error("no change was forgotten")
	}
	f.forget()
	f.converge() // nothing but the current values is left
	if n := len(f.srv.changes); n > len(f.names)+5 {
		f.t.Errorf("%d changes are left", n)
	}
}

// commit changes a name. If the change is lost, it starts another attempt, at once
// or later.
func (f *life) commit() {
	o := owner{f.rng.IntN(3) == 0, f.names[f.rng.IntN(len(f.names))]}
	below, hosted := strings.CutSuffix(o.name, "."+public1.GetName())
	if !hosted {
		o.private = false
	}
	address := ""
	if f.rng.IntN(3) > 0 {
		f.addresses++
		address = fmt.Sprintf("10.7.%d.%d", f.addresses/250, 1+f.addresses%250)
	}
	var c *dnsv1.Change
	switch {
	case hosted:
		z, line := public1, below+" - A"
		if o.private {
			z = private1
		}
		if address != "" {
			line = below + " 60 A " + address
		}
		c = f.hosted(f.profile, z, line)
	case address == "":
		c = f.set(o.name)
	default:
		c = f.set(o.name, address)
	}
	f.changed = append(f.changed, c)
	f.committed[o] = append(f.committed[o], commit{c.GetIndex(), address})
	if propagation.IsLost(c.GetChange()) {
		time.Sleep(time.Duration(f.rng.IntN(60)) * time.Second)
		for propagation.IsLost(c.GetChange()) {
			c.Change.Attempts = append(c.Change.Attempts, f.now().UnixNano())
		}
		f.put(c)
	}
}

func randomFault(rng *rand.Rand, names []string) *statev1.DnsFault {
	kinds := []string{propagation.FaultLost, propagation.FaultReorder, propagation.FaultLag, propagation.FaultDown, propagation.FaultServfail}
	m := &statev1.DnsFault{Kind: kinds[rng.IntN(len(kinds))]}
	switch rng.IntN(3) {
	case 0:
		m.Name = names[rng.IntN(len(names))]
	case 1:
		m.Zone = []string{apiZone, public1.GetName()}[rng.IntN(2)]
	}
	if rng.IntN(2) == 0 {
		m.Place = propagation.AuthorityName(rng.IntN(propagation.Authorities))
	}
	if m.Kind == propagation.FaultLag {
		m.Lag = rng.Int64N(int64(3*time.Minute)) + 1
	}
	return m
}

func (f *life) moveClock() {
	if f.rng.IntN(2) == 0 {
		f.clock = f.clock.Advance(time.Now(), time.Duration(f.rng.IntN(300))*time.Second)
	} else {
		speeds := []float64{0, 0.25, 1, 1, 1, 7, 60}
		f.clock = f.clock.WithSpeed(time.Now(), speeds[f.rng.IntN(len(speeds))])
	}
	f.settings()
}

// associate associates VPC 9 with the private zone, or disassociates it, with
// immediate effect.
func (f *life) associate() {
	w := f.places[len(f.places)-1]
	if w.private = !w.private; w.private {
		f.vpc(9, associated(private1))
	} else {
		f.vpc(9, nil)
	}
}

// check asks all witnesses.
func (f *life) check() {
	versions := map[string]uint64{}
	places := f.srv.Versions()
	f.srv.mu.Lock()
	f.srv.tracker.known = 0
	f.srv.mu.Unlock()
	if all := f.srv.Versions(); !reflect.DeepEqual(places, all) {
		f.t.Fatalf("versions %v, and %v after a look at all changes", places, all)
	}
	for _, v := range places {
		versions[v.Place] = v.Index
		if before := f.versions[v.Place]; v.Index < before {
			f.t.Fatalf("version of %s went from %d to %d", v.Place, before, v.Index)
		}
	}
	f.versions = versions
	for _, w := range f.places {
		if !w.caches {
			f.checkSerials(w)
		}
		for _, name := range f.names {
			if w.caches && f.rng.IntN(3) > 0 {
				// Skip some witnesses, and leave their caches untouched.
				continue
			}
			f.checkAnswer(w, name, versions[w.version])
			if !w.caches {
				f.checkTwin(w, name)
			}
		}
	}
}

func (f *life) checkSerials(w *witness) {
	for _, apex := range []string{apiZone, public1.GetName()} {
		m := f.ask(w.at, apex, dns.TypeSOA)
		if m == nil || m.Rcode != dns.RcodeSuccess {
			continue
		}
		serial := m.Answer[0].(*dns.SOA).Serial
		if before := f.serials[w.name+apex]; serial < before {
			f.t.Fatalf("serial of %s at %s went from %d to %d", apex, w.name, before, serial)
		}
		f.serials[w.name+apex] = serial
	}
}

// checkTwin compares the answer of an authority with that of a server that forgets
// nothing.
func (f *life) checkTwin(w *witness, name string) {
	if got, want := say(f.ask(w.at, name, dns.TypeA)), say(f.twin.ask(w.at, name, dns.TypeA)); got != want {
		f.t.Fatalf("%s says %q of %s, and %q if it forgets nothing", w.name, got, name, want)
	}
}

// checkAnswer queries one name and determines which commits the answer could come from.
func (f *life) checkAnswer(w *witness, name string, version uint64) {
	f.pick = f.rng.IntN(propagation.Authorities)
	m := f.ask(w.at, name, dns.TypeA)
	if m == nil || m.Rcode == dns.RcodeServerFailure {
		// A resolver remembers a failure of all authorities for at most five minutes.
		remembers := w.caches && f.now().Sub(f.cleared) < 5*time.Minute
		if len(f.faults) == 0 && !remembers {
			f.t.Fatalf("%s says %q of %s, and no fault is in force", w.name, say(m), name)
		}
		return // no answer, so no old data
	}
	if m.Rcode != dns.RcodeSuccess && m.Rcode != dns.RcodeNameError {
		f.t.Fatalf("%s says %q of %s", w.name, say(m), name)
	}
	f.answers++
	got := ""
	// newest is the newest commit that the answer could come from.
	newest := 0
	if len(m.Answer) > 0 {
		got, newest = m.Answer[0].(*dns.A).A.String(), -1
		most := 0.0 // in the client's seconds
		if f.clock.Speed > 0 {
			most = w.ttl.Seconds() / f.clock.Speed
		}
		if float64(m.Answer[0].Header().Ttl) > most {
			f.t.Fatalf("%s says %q of %s, which may be kept for %v at most", w.name, say(m), name, most)
		}
	}
	// must is the oldest commit that a place may show at its version.
	must := 0
	all := f.committed[f.seen(w, name)]
	for i, c := range all {
		if c.address == got {
			newest = i + 1
		}
		if c.index <= version {
			must = i + 1
		}
	}
	if newest < 0 {
		f.t.Fatalf("%s says %q of %s, which nobody committed", w.name, got, name)
	}
	if newest < must {
		f.t.Fatalf("%s at version %d says %q of %s, commits %v", w.name, version, got, name, all)
	}
}

// seen returns the owner of a name for a witness.
func (f *life) seen(w *witness, name string) owner {
	return owner{w.private && strings.HasSuffix(name, "."+public1.GetName()), name}
}

// converge ends the faults, and ensures that every change arrives. After the last
// instant and the longest TTL, all places have everything.
func (f *life) converge() {
	f.clock = f.clock.WithSpeed(time.Now(), 1)
	f.clear()
	f.check()
	var last time.Time
	for _, c := range f.changed {
		if _, known := f.sent["change/"+c.GetChange().GetId()]; !known {
			continue // forgotten
		}
		for propagation.IsLost(c.GetChange()) || !propagation.IsSettledEverywhere(c.GetChange(), time.Unix(1<<32, 0)) {
			f.kick(c)
		}
		for a := range propagation.Authorities {
			if at, ok := propagation.SettledAt(c.GetChange(), a); ok && at.After(last) {
				last = at
			}
		}
	}
	// Failures may be remembered for five minutes, and a stale answer stands for 30 s.
	if over := f.cleared.Add(5*time.Minute + 30*time.Second); over.After(last) {
		last = over
	}
	f.check()
	f.until(last.Add(longestTTL))
	for _, w := range f.places {
		for _, name := range f.names {
			want := ""
			if all := f.committed[f.seen(w, name)]; len(all) > 0 {
				want = all[len(all)-1].address
			}
			if got := say(f.ask(w.at, name, dns.TypeA)); !strings.HasPrefix(got, want) || want == "" && got[:2] != "NX" && got[:2] != "NO" {
				f.t.Errorf("in the end %s says %q of %s, want %q", w.name, got, name, want)
			}
		}
	}
	// The versions may catch up later, because a cache might be serving stale data until it is queried.
	time.Sleep(time.Hour)
	for _, v := range f.srv.Versions() {
		if v.Index != f.index {
			f.t.Errorf("in the end %s is at version %d of %d", v.Place, v.Index, f.index)
		}
	}
}
