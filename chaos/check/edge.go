package check

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// An answer of an edge that decided something: it has the version that decided.
func decided(l history.Line) bool {
	return (l.Kind == history.Invoke || l.Kind == history.Enter) && (l.Outcome == history.OK || l.Outcome == history.Refused) && l.Version > 0
}

// forward is guarantee 3.
type forward struct {
	first
	edges map[string]*maxima
}

func (f *forward) add(l history.Line) {
	if !decided(l) {
		return
	}
	m := f.edges[l.Target]
	if m == nil {
		m = &maxima{}
		f.edges[l.Target] = m
	}
	if newer, ok := m.before(l.Call); ok && newer.Version > l.Version {
		f.violated(fmt.Sprintf("%s went back from version %d to %d", l.Target, newer.Version, l.Version), newer, l)
	}
	f.saw()
	m.add(l)
}

// atomicity is guarantee 4. Each deployment puts one value in several places of the
// answer: Values has them all. So they are equal, and are what was deployed last at the
// version that decided. So is the policy that admits a call or does not.
type atomicity struct {
	first
	answers  map[answer]history.Line
	entered  map[answer]history.Line
	deployed map[string][]history.Line // writes of APIs, by Key
	now      int64
}

type answer struct {
	api, value string
	version    uint64
}

func (a *atomicity) add(l history.Line) {
	a.now = max(a.now, l.Return)
	switch {
	case l.Kind == history.Write && l.Outcome != history.Failed && l.Outcome != history.Refused && !isAssociation(l):
		a.deployed[l.Key] = append(a.deployed[l.Key], l)
	case decided(l) && l.Kind == history.Enter:
		if a.faults.mayDeny(l) {
			return
		}
		a.entered[answer{l.Key, l.Value, l.Version}] = l
		a.saw()
	case decided(l) && len(l.Values) > 0:
		for _, v := range l.Values {
			if v != l.Values[0] {
				a.violated("an answer has parts of two deployments", l)
			}
		}
		a.answers[answer{l.Key, l.Values[0], l.Version}] = l
		a.saw()
	}
}

func (a *atomicity) verdict() Verdict {
	versions := map[answer]uint64{} // of the deployments of each value; 0 if nobody knows it
	for api, lines := range a.deployed {
		slices.SortFunc(lines, func(a, b history.Line) int { return cmp.Compare(a.Version, b.Version) })
		for _, l := range lines {
			versions[answer{api: api, value: l.Value}] = l.Version
		}
	}
	// An edge may be faster than the answer to the write that it decides by.
	early := func(l history.Line) bool { return l.Return+deploying.Microseconds() >= a.now }
	for said, l := range a.answers {
		if early(l) {
			continue
		}
		lines := a.deployed[said.api]
		later, _ := slices.BinarySearchFunc(lines, said.version, func(w history.Line, version uint64) int {
			if w.Version <= version {
				return -1
			}
			return 1
		})
		if later == 0 {
			continue
		}
		last, own := lines[later-1], versions[answer{api: said.api, value: said.value}]
		// A deployment without a known version may have come after the last one, with a newer
		// value. An older value has no excuse.
		if own == 0 || own > last.Version && lines[0].Version == 0 {
			continue
		}
		if last.Version > 0 && last.Value != said.value {
			a.violated(fmt.Sprintf("version %d answers with another deployment than its own", said.version), last, l)
		}
	}
	for said, l := range a.entered {
		if early(l) {
			continue
		}
		var last history.Line
		excused := false
		for _, w := range a.deployed[said.api] {
			excused = excused || w.Version == 0 && w.Value == said.value // nobody knows when it took effect
			if w.Version <= said.version {
				last = w
			}
		}
		if last.Version > 0 && last.Value != said.value && !excused {
			a.violated(fmt.Sprintf("version %d decides by another policy than its own", said.version), last, l)
		}
	}
	return a.first.verdict()
}

// barrier is guarantee 5.
type barrier struct {
	first
	waits maxima
}

func (b *barrier) add(l history.Line) {
	if l.Kind == history.Wait && l.Outcome == history.OK {
		b.waits.add(l)
	}
	if !decided(l) || b.faults.mayDeny(l) {
		return
	}
	wait, ok := b.waits.before(l.Call)
	if !ok {
		return
	}
	if l.Version < wait.Version {
		b.violated(fmt.Sprintf("%s decided by version %d after the wait for %d was done", l.Target, l.Version, wait.Version), wait, l)
	}
	b.saw()
}

// snapshots is guarantee 6: while an edge is sent bad snapshots, it answers with what was
// deployed, by the version that it had.
type snapshots struct {
	first
	values map[string]bool // deployed, by API and value
	// early has the answers with values whose deployments have not ended yet. An edge may
	// be faster than the answer to the deployment.
	early map[string][]history.Line
	now   int64
	// By the key of a fault that spoils whole snapshots: a version that was written when it
	// had surely begun, and an answer by such a version.
	news, took map[string]history.Line
}

// surely is how long after its confirmation a fault is in force, and how long before
// its line it has ended: the end is recorded afterwards.
const surely = time.Second

// deploying is longer than any deployment.
const deploying = 10 * time.Second

func (s *snapshots) verdict() Verdict {
	for _, value := range slices.Sorted(maps.Keys(s.early)) {
		if evidence := s.early[value]; evidence[1].Return+deploying.Microseconds() < s.now {
			s.violated("an edge did not go on with its last good snapshot", evidence...)
		}
	}
	return s.first.verdict()
}

func (s *snapshots) add(l history.Line) {
	s.now = max(s.now, l.Return)
	if l.Kind == history.Healed {
		delete(s.news, l.Key)
		delete(s.took, l.Key)
		return
	}
	if l.Kind == history.Write && l.Outcome != history.Refused {
		s.values[l.Key+"\x00"+l.Value] = true
		delete(s.early, l.Key+"\x00"+l.Value)
	}
	for _, f := range s.faults.active {
		if !spoils(f) {
			continue
		}
		s.follow(f, l)
		if l.Kind != history.Invoke || !f.Concerns(l.Target) || l.Call < f.Call {
			continue
		}
		s.saw()
		if l.Outcome != history.OK && !s.faults.touched(l) && !s.faults.mayDeny(l) {
			s.violated("an edge did not go on with its last good snapshot", f, l)
		}
		if l.Outcome != history.OK || len(l.Values) == 0 {
			continue
		}
		if value := l.Key + "\x00" + l.Values[0]; !s.values[value] && s.early[value] == nil {
			s.early[value] = []history.Line{f, l}
		}
	}
}

// follow looks whether an edge takes newer versions although its snapshots are spoiled. One
// resource that can't be read does not keep the others from it.
func (s *snapshots) follow(f, l history.Line) {
	if strings.HasSuffix(f.Value, " uncompilable") {
		return
	}
	news, written := s.news[f.Key]
	took, taken := s.took[f.Key]
	imposed, confirmed := s.faults.imposed[f.Key]
	switch {
	case taken && l.Call > took.Return+surely.Microseconds():
		s.violated("an edge took a snapshot that was spoiled", f, news, took)
	case !written && l.Kind == history.Write && l.Outcome == history.OK && confirmed && l.Call > imposed+surely.Microseconds():
		s.news[f.Key] = l
	case written && !taken && decided(l) && f.Concerns(l.Target) && l.Version >= news.Version:
		s.took[f.Key] = l
	}
}

// stability is guarantee 7.
type stability struct {
	first
	leaderless bool
	since      history.Line
}

func (s *stability) add(l history.Line) {
	if l.Kind == history.Leader {
		s.leaderless, s.since = l.Target == "", l
		return
	}
	if !s.leaderless || l.Call < s.since.Call || l.Kind != history.Invoke && l.Kind != history.Resolve {
		return
	}
	switch {
	case l.Outcome == history.OK: // a refusal is another answer than before
		s.saw()
	case !s.faults.touched(l) && !s.faults.mayDeny(l):
		s.violated("no answer without a control plane", s.since, l)
	}
}

// staleness is guarantee 8.
type staleness struct {
	first
	nodes map[string]bool
}

// tolerated is how much later than its bound an edge may deny: the fault is recorded
// before it takes effect, and the last news may be a heartbeat old.
const tolerated = 2 * time.Second

func (s *staleness) add(l history.Line) {
	if l.Kind == history.Read || l.Kind == history.State {
		s.nodes[l.Target] = true
	}
	bound := s.faults.bounds[l.Target]
	if bound == 0 || l.Kind != history.Invoke && l.Kind != history.Enter {
		return
	}
	for _, f := range s.faults.active {
		if !s.cutsOff(f, l.Target) || time.Duration(l.Call-f.Call)*time.Microsecond < bound+tolerated {
			continue
		}
		s.saw()
		if l.Outcome == history.OK && l.Value != history.Denied {
			s.violated(fmt.Sprintf("%s has been cut off for longer than %v, and still decides", l.Target, bound), f, l)
		}
	}
}

// cutsOff reports whether a fault cuts an edge off from all nodes.
func (s *staleness) cutsOff(line history.Line, edge string) bool {
	f, err := fault.Parse(line.Value)
	if err != nil || f.Kind != fault.Link || !f.Both || f.Effect != fault.Cut && f.Effect != fault.Blackhole {
		return false
	}
	from, to := f.On, f.To
	if !slices.Contains(from, edge) {
		from, to = to, from
	}
	for node := range s.nodes {
		if !slices.Contains(to, node) {
			return false
		}
	}
	return slices.Contains(from, edge) && len(s.nodes) > 0
}

// names is guarantee 9.
type names struct {
	first
	converges time.Duration
	known     map[string]*life
}

// life is when a name was there.
type life struct {
	added   bool
	ttl     uint32
	removed *history.Line // nil while it is there
}

func (n *names) add(l history.Line) {
	switch {
	case l.Kind == history.Name:
		one := n.known[l.Key]
		if one == nil {
			one = &life{}
			n.known[l.Key] = one
		}
		if one.removed = nil; l.Value == "removed" {
			one.removed = &l
		} else {
			one.added, one.ttl = true, l.TTL
		}
	case l.Kind == history.Resolve && l.Outcome == history.OK:
		one := n.known[l.Key]
		n.saw()
		switch {
		case l.Value == "":
		case one == nil || !one.added:
			n.violated("a name was resolved that was never there", l)
		case l.TTL > one.ttl:
			n.violated(fmt.Sprintf("an answer may be kept for %d s, but its name allows %d s", l.TTL, one.ttl), l)
		case one.removed != nil && n.late(*one.removed, l):
			n.violated("a removed name is still resolved", *one.removed, l)
		}
	}
}

// late reports whether a removed name should be gone. While there is a fault, or what came
// after it has not converged, nobody knows when the name server learns of the removal.
func (n *names) late(removed, l history.Line) bool {
	since := removed.Return
	if n.faults.any {
		since = max(since, n.faults.healed+n.converges.Microseconds())
	}
	return len(n.faults.active) == 0 && !n.faults.delayed && !n.faults.slow(l) && removed.Within > 0 && l.Call > since+removed.Within
}

// associations is guarantee 10.
type associations struct {
	first
	last history.Line
}

func (a *associations) add(l history.Line) {
	if l.Kind == history.Write && isAssociation(l) {
		a.last = l
		return
	}
	if l.Kind != history.Invoke || a.last.Kind == "" || l.Call > a.last.Return+time.Second.Microseconds() {
		return
	}
	switch {
	case l.Outcome == history.OK:
		a.saw()
	case !a.faults.touched(l) && !a.faults.mayDeny(l):
		a.violated("a call by another name failed after an association had changed", a.last, l)
	}
}

// forgery is guarantee 13. A forged call is refused, as the truth demands.
type forgery struct{ first }

func (f *forgery) add(l history.Line) {
	if l.Kind != history.Forge || l.Outcome == history.Failed || l.Outcome == history.Unknown {
		return
	}
	f.saw()
	if l.Outcome == history.OK {
		f.violated("a forged call was accepted", l)
	}
}
