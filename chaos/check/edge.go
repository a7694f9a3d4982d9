package check

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// isEdgeDecision reports whether a line is a response in which an edge allowed or denied a request, and reported
// the version that it used.
func isEdgeDecision(l history.Line) bool {
	isRequest := l.Kind == history.Invoke || l.Kind == history.Enter || l.Kind == history.Insist
	return isRequest && (l.Outcome == history.OK || l.Outcome == history.Refused) && l.Version > 0
}

// monotonicVersionChecker checks guarantee 3: an edge's version never decreases.
type monotonicVersionChecker struct {
	baseChecker
	edges map[string]*versionMaxima
}

func (f *monotonicVersionChecker) add(l history.Line) {
	if !isEdgeDecision(l) {
		return
	}
	m := f.edges[l.Target]
	if m == nil {
		m = &versionMaxima{}
		f.edges[l.Target] = m
	}
	if newer, ok := m.highestBefore(l.Call); ok && newer.Version > l.Version && !f.faults.restartedOnHungDisk(l.Target) {
		f.recordViolation(fmt.Sprintf("%s went back from version %d to %d", l.Target, newer.Version, l.Version), newer, l)
	}
	f.countObservation()
	m.add(l)
}

// restartedOnHungDisk reports whether a process has recently been stopped while its disk hung. Guarantee 3 has an
// exception for that case, because the process could not delete its stored snapshot.
func (f *faultTracker) restartedOnHungDisk(name string) bool {
	var hangs, exits []history.Line
	for _, l := range slices.AppendSeq(slices.Clone(f.recentlyEnded), maps.Values(f.active)) {
		parsed, err := fault.Parse(l.Value)
		if _, isActive := f.active[l.Key]; isActive {
			l.Return = math.MaxInt64
		}
		switch {
		case !l.FaultAffects(name):
		case parsed.Kind == fault.Disk && parsed.Effect == fault.Hang:
			hangs = append(hangs, l)
		// Operations such as a restart are recorded like faults, but do not parse as faults.
		case err != nil, parsed.Kind == fault.Process && parsed.Effect != fault.Pause:
			exits = append(exits, l)
		}
	}
	for _, hang := range hangs {
		overlaps := func(exit history.Line) bool { return exit.Call <= hang.Return && hang.Call <= exit.Return }
		if slices.ContainsFunc(exits, overlaps) {
			return true
		}
	}
	return false
}

// atomicityChecker checks guarantee 4: an edge handles each request with a single version of the configuration.
// Each deployment puts one value in several parts of the response, and Values lists them. They must all
// equal the value that was last deployed at the response's version. The policy that allows or denies the
// request must also be that of this version.
type atomicityChecker struct {
	baseChecker
	responses       map[responseKey]history.Line
	policyDecisions map[responseKey]history.Line
	// deployed contains the writes to APIs, by Key.
	deployed map[string][]history.Line
	now      int64
}

type responseKey struct {
	api, value string
	version    uint64
}

func (a *atomicityChecker) add(l history.Line) {
	a.now = max(a.now, l.Return)
	switch {
	case l.Kind == history.Write && l.Outcome != history.Failed && l.Outcome != history.Refused && !isAssociationWrite(l):
		a.deployed[l.Key] = append(a.deployed[l.Key], l)
	case isEdgeDecision(l) && l.Kind == history.Enter:
		if a.faults.stalenessExplainsDenial(l) {
			return
		}
		a.policyDecisions[responseKey{l.Key, l.Value, l.Version}] = l
		a.countObservation()
	case isEdgeDecision(l) && len(l.Values) > 0:
		for _, v := range l.Values {
			if v != l.Values[0] {
				a.recordViolation("a response mixes two deployments", l)
			}
		}
		a.responses[responseKey{l.Key, l.Values[0], l.Version}] = l
		a.countObservation()
	}
}

func (a *atomicityChecker) verdict() Verdict {
	// versions contains the version at which each value was deployed, or 0 if it is unknown.
	versions := map[responseKey]uint64{}
	for api, lines := range a.deployed {
		slices.SortFunc(lines, func(a, b history.Line) int { return cmp.Compare(a.Version, b.Version) })
		for _, l := range lines {
			versions[responseKey{api: api, value: l.Value}] = l.Version
		}
	}
	// Skip responses from the last few seconds of the history. An edge may apply a deployment before the
	// deploying client gets its response, so the matching write may not be recorded yet.
	early := func(l history.Line) bool { return l.Return+maxDeployTime.Microseconds() >= a.now }
	for said, l := range a.responses {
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
		last, own := lines[later-1], versions[responseKey{api: said.api, value: said.value}]
		// A deployment request that got no response has an unknown version, stored as 0. Skip the edge's
		// response in two cases: it contains the value of such a deployment, or its value is newer than
		// expected and such a deployment could have published that value early. A value that is too old is
		// always a violation.
		if own == 0 || own > last.Version && lines[0].Version == 0 {
			continue
		}
		if last.Version > 0 && last.Value != said.value {
			a.recordViolation(fmt.Sprintf("version %d responded with the deployment of a different version", said.version), last, l)
		}
	}
	for said, l := range a.policyDecisions {
		if early(l) {
			continue
		}
		var last history.Line
		excused := false
		for _, w := range a.deployed[said.api] {
			// A deployment that got no response has no version and may have taken effect at any time, so it
			// can explain this decision.
			excused = excused || w.Version == 0 && w.Value == said.value
			if w.Version <= said.version {
				last = w
			}
		}
		if last.Version > 0 && last.Value != said.value && !excused {
			a.recordViolation(fmt.Sprintf("version %d applied the policy of a different version", said.version), last, l)
		}
	}
	return a.baseChecker.verdict()
}

// badSnapshotChecker checks guarantee 6: while an edge receives bad snapshots, it keeps serving the deployments of
// its last good version.
type badSnapshotChecker struct {
	baseChecker
	// deployedValues is the set of all values that clients have deployed. Each key is the API's key and the value,
	// joined by a NUL byte.
	deployedValues map[string]bool
	// unmatched holds evidence for responses with a value that no recorded deployment has. That is not yet a
	// violation, because an edge may apply a deployment before the deploying client gets its response. The
	// entry is removed when that deployment is recorded.
	unmatched map[string][]history.Line
	now       int64
	// writeDuringFault and acceptingResponse contain the evidence that an edge accepted a corrupted snapshot, by the
	// key of the fault. writeDuringFault is a write made while the fault was certainly active. acceptingResponse is a
	// response in which an edge used that write's version or a later one.
	writeDuringFault, acceptingResponse map[string]history.Line
}

// faultMargin is the safety margin at both ends of a fault. A fault is certainly active from this long after its
// confirmation until this long before its end is recorded.
const faultMargin = time.Second

// maxDeployTime is the longest time that a deployment request is assumed to take. A response's value must match
// a recorded deployment within this time.
const maxDeployTime = 10 * time.Second

func (s *badSnapshotChecker) verdict() Verdict {
	for _, value := range slices.Sorted(maps.Keys(s.unmatched)) {
		if evidence := s.unmatched[value]; evidence[1].Return+maxDeployTime.Microseconds() < s.now {
			s.recordViolation("an edge did not keep serving its last good snapshot", evidence...)
		}
	}
	return s.baseChecker.verdict()
}

func (s *badSnapshotChecker) add(l history.Line) {
	s.now = max(s.now, l.Return)
	if l.Kind == history.Healed {
		delete(s.writeDuringFault, l.Key)
		delete(s.acceptingResponse, l.Key)
		return
	}
	if l.Kind == history.Write && l.Outcome != history.Refused {
		s.deployedValues[l.Key+"\x00"+l.Value] = true
		delete(s.unmatched, l.Key+"\x00"+l.Value)
	}
	for _, f := range s.faults.active {
		if !corruptsSnapshots(f) {
			continue
		}
		s.checkCorruptSnapshotRejected(f, l)
		if l.Kind != history.Invoke || !f.FaultAffects(l.Target) || l.Call < f.Call {
			continue
		}
		s.countObservation()
		if l.Outcome != history.OK && !s.faults.explainsFailure(l) && !s.faults.stalenessExplainsDenial(l) {
			s.recordViolation("an edge did not keep serving its last good snapshot", f, l)
		}
		if l.Outcome != history.OK || len(l.Values) == 0 {
			continue
		}
		if value := l.Key + "\x00" + l.Values[0]; !s.deployedValues[value] && s.unmatched[value] == nil {
			s.unmatched[value] = []history.Line{f, l}
		}
	}
}

// checkCorruptSnapshotRejected detects an edge that moves to a newer version while the fault f corrupts its
// snapshots. It skips the fault "uncompilable", which damages only one resource, so that the edge may still accept
// the rest.
func (s *badSnapshotChecker) checkCorruptSnapshotRejected(f, l history.Line) {
	if strings.HasSuffix(f.Value, " uncompilable") {
		return
	}
	certain := s.faults.certain.inForce(f.Key)
	if certain == nil {
		delete(s.writeDuringFault, f.Key)
		delete(s.acceptingResponse, f.Key)
		return
	}
	news, written := s.writeDuringFault[f.Key]
	took, taken := s.acceptingResponse[f.Key]
	settled := certain.confirmed && l.Call > certain.since+faultMargin.Microseconds()
	switch {
	case taken && l.Call > took.Return+faultMargin.Microseconds():
		s.recordMissingEffect("an edge accepted a corrupted snapshot", f, news, took)
	case !written && l.Kind == history.Write && l.Outcome == history.OK && settled:
		s.writeDuringFault[f.Key] = l
	case written && !taken && isEdgeDecision(l) && f.FaultAffects(l.Target) && l.Version >= news.Version:
		s.acceptingResponse[f.Key] = l
	}
}

// staticStabilityChecker checks guarantee 7: edges and DNS servers respond without a control plane.
type staticStabilityChecker struct {
	baseChecker
	leaderless bool
	since      history.Line
}

func (s *staticStabilityChecker) add(l history.Line) {
	if l.Kind == history.Leader {
		// A failed sample counts as leaderless here, because edges must also respond while the nodes hang.
		if !s.leaderless {
			s.since = l
		}
		s.leaderless = l.Target == ""
		return
	}
	if !s.leaderless || l.Call < s.since.Call || l.Kind != history.Invoke && l.Kind != history.Resolve {
		return
	}
	switch {
	case l.Outcome == history.OK:
		// Count only a successful response as evidence for the guarantee. A refused request is treated as a
		// failure below, because requests must keep succeeding without a leader.
		s.countObservation()
	case !s.faults.explainsFailure(l) && !s.faults.stalenessExplainsDenial(l):
		s.recordViolation("no answer without a control plane", s.since, l)
	}
}

// stalenessChecker checks guarantee 8: an edge denies requests once it exceeds its staleness bound.
type stalenessChecker struct {
	baseChecker
	nodes map[string]bool
	// listed is true if nodes comes from a Voters line. Otherwise it contains the nodes that the history mentions.
	listed bool
}

// stalenessGrace is the grace period, beyond its staleness bound, in which an edge that is cut off may still
// serve requests. It is needed because a fault is recorded before it takes effect, and because the edge's
// last contact may be one heartbeat old.
const stalenessGrace = 2 * time.Second

func (s *stalenessChecker) add(l history.Line) {
	switch {
	case l.Kind == history.Voters:
		s.listed = true
		clear(s.nodes)
		for _, node := range slices.Concat(l.Members, l.Values) {
			s.nodes[node] = true
		}
	case !s.listed && (l.Kind == history.Read || l.Kind == history.State):
		s.nodes[l.Target] = true
	}
	bound := s.faults.stalenessBounds[l.Target]
	if bound == 0 || l.Kind != history.Invoke && l.Kind != history.Enter {
		return
	}
	for _, f := range s.faults.active {
		if strings.HasPrefix(f.Value, history.RaftOperation+"add ") {
			// The edge may reach the new node before a Voters line lists it.
			return
		}
	}
	for _, f := range s.faults.active {
		if !s.isolatesEdge(f, l.Target) || time.Duration(l.Call-f.Call)*time.Microsecond < bound+stalenessGrace {
			continue
		}
		certain := s.faults.certain.inForce(f.Key)
		if certain == nil || !certain.confirmed || time.Duration(l.Call-certain.since)*time.Microsecond < bound+faultMargin {
			continue
		}
		s.countObservation()
		if l.Outcome == history.OK && l.Value != history.Denied {
			why := fmt.Sprintf("%s has been cut off for longer than %v, but still serves requests", l.Target, bound)
			s.recordMissingEffect(why, f, l)
		}
	}
}

// isolatesEdge reports whether a fault cuts an edge off from all nodes.
func (s *stalenessChecker) isolatesEdge(line history.Line, edge string) bool {
	f, err := fault.Parse(line.Value)
	if err != nil || !f.Both || !f.Has(fault.BlocksDials) {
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

// dnsNameChecker checks guarantee 9: DNS never resolves a name that did not exist, and stops resolving removed
// names.
type dnsNameChecker struct {
	baseChecker
	convergenceTimeout time.Duration
	known              map[string]*nameLifetime
}

// nameLifetime is the period in which a name existed.
type nameLifetime struct {
	added bool
	ttl   uint32
	// removed is nil while the name exists.
	removed *history.Line
}

func (n *dnsNameChecker) add(l history.Line) {
	switch {
	case l.Kind == history.Name:
		one := n.known[l.Key]
		if one == nil {
			one = &nameLifetime{}
			n.known[l.Key] = one
		}
		if one.removed = nil; l.Value == "removed" {
			one.removed = &l
		} else {
			one.added, one.ttl = true, l.TTL
		}
	case l.Kind == history.Resolve && l.Outcome == history.OK:
		one := n.known[l.Key]
		n.countObservation()
		switch {
		case l.Value == "":
		case one == nil || !one.added:
			n.recordViolation("a name that never existed was resolved", l)
		case l.TTL > one.ttl:
			n.recordViolation(fmt.Sprintf("an answer has a TTL of %d s, but its record allows only %d s", l.TTL, one.ttl), l)
		case one.removed != nil && n.pastRemovalDeadline(*one.removed, l):
			n.recordViolation("a removed name is still resolved", *one.removed, l)
		}
	}
}

// pastRemovalDeadline reports whether a removed name should no longer resolve. During a fault, and until the cluster has
// converged after it, there is no deadline for a name server to learn of the removal.
func (n *dnsNameChecker) pastRemovalDeadline(removed, l history.Line) bool {
	since := removed.Return
	if n.faults.sawFault {
		since = max(since, n.faults.lastHealedAt+n.convergenceTimeout.Microseconds())
	}
	return len(n.faults.active) == 0 && !n.faults.dnsDelayed && !n.faults.overloadedDuring(l) &&
		removed.Within > 0 && l.Call > since+removed.Within
}

// associationChecker checks guarantee 10: changing an association breaks no other name.
type associationChecker struct {
	baseChecker
	last history.Line
}

func (a *associationChecker) add(l history.Line) {
	if l.Kind == history.Write && isAssociationWrite(l) {
		a.last = l
		return
	}
	if l.Kind != history.Invoke || a.last.Kind == "" || l.Call > a.last.Return+time.Second.Microseconds() {
		return
	}
	switch {
	case l.Outcome == history.OK:
		a.countObservation()
	case !a.faults.explainsFailure(l) && !a.faults.stalenessExplainsDenial(l):
		a.recordViolation("a call by another name failed after an association had changed", a.last, l)
	}
}

// forgeryChecker checks guarantee 13: a request that lies about its origin is refused.
type forgeryChecker struct{ baseChecker }

func (f *forgeryChecker) add(l history.Line) {
	if l.Kind != history.Forge || l.Outcome == history.Failed || l.Outcome == history.Unknown {
		return
	}
	f.countObservation()
	if l.Outcome == history.OK {
		f.recordViolation("a forged call was accepted", l)
	}
}
