// Package check verifies a history against the numbered guarantees of docs/internals/guarantees.md.
//
// Each guarantee has a checker that reads the history once, line by line. A verdict is one of three
// results. The guarantee held; it was violated, in which case the verdict contains the shortest evidence;
// or it was not exercised, which means that no fault of the run could have violated it (see exerciseRequirements). The
// package knows nothing about clusters, so identical histories get identical verdicts.
package check

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// Result says whether a guarantee held, was violated, or was not exercised by the run.
type Result string

// These are the possible results.
const (
	Held         Result = "held"
	Violated     Result = "violated"
	NotExercised Result = "not exercised"
)

// Verdict is the result of checking one guarantee against a history.
type Verdict struct {
	Guarantee int    `json:"guarantee"`
	Title     string `json:"title"`
	Result    Result `json:"result"`
	// Checked counts the observations, such as responses, that really tested the guarantee. An observation
	// counts only during or after a fault that could have violated the guarantee.
	Checked int `json:"checked"`
	// Why and Evidence explain a violation. If the guarantee was not exercised, Why says what would
	// exercise it.
	Why      string         `json:"why,omitempty"`
	Evidence []history.Line `json:"evidence,omitempty"`
}

// RestsOnTimeouts reports whether the verdict is a violation that shows only missing responses, which an overloaded machine can
// cause as well. A wrong response is a violation on any machine.
func (v Verdict) RestsOnTimeouts() bool {
	if v.Result != Violated {
		return false
	}
	switch v.Guarantee {
	case 11, 16:
		return true
	case 6, 7, 10:
		last := v.Evidence[len(v.Evidence)-1]
		return last.Version == 0 && (last.Outcome == history.Failed || last.Outcome == history.Unknown)
	}
	return false
}

// Config contains the time limits of the checks.
type Config struct {
	// Converges is the time that every edge and DNS server may take to get the newest version after the
	// last fault has ended.
	Converges time.Duration
	// Brief is how long a fault must last to count as a test of a guarantee. Faults that kill a process
	// always count.
	Brief time.Duration
	// Progress is the time within which a write must succeed while a majority of the voters can communicate.
	Progress time.Duration
	// ElectionTimeout is the timeout of the nodes. Zero means a second.
	ElectionTimeout time.Duration
}

// Titles contains the short title of each guarantee, indexed by its number.
var Titles = [...]string{
	1:  "acknowledged writes survive",
	2:  "control-plane operations are linearizable",
	3:  "an edge's version never goes back",
	4:  "one version decides a request",
	5:  "after wait, no edge or resolver uses an older version",
	6:  "bad snapshots are never served",
	7:  "edges and DNS answer without a control plane",
	8:  "beyond the staleness bound, an edge denies",
	9:  "DNS never invents a name and forgets removed ones",
	10: "associations break no other name",
	11: "after all faults, every place gets the newest version",
	12: "replicas with the same version have the same state",
	13: "requests can't forge where they come from",
	14: "repeated creates take effect once",
	15: "no edge decides by an older version than a request demands",
	16: "with a healthy majority, writes succeed",
}

// checker checks one guarantee.
type checker interface {
	add(l history.Line)
	verdict() Verdict
}

// Checkers judge a history while it is read or recorded. They are safe for concurrent use.
type Checkers struct {
	mu       sync.Mutex
	faults   *faultTracker
	checkers []checker
	progress *progressChecker
	warnings warningCollector
	stale    staleEdges
}

// New returns the checkers of all guarantees.
func New(cfg Config) *Checkers {
	f := &faultTracker{
		effective:       effectiveFaults{minDuration: cfg.Brief},
		active:          map[string]history.Line{},
		stalenessBounds: map[string]time.Duration{},
		lastFaultStart:  map[int]int64{},
	}
	of := func(guarantee int) baseChecker { return baseChecker{faults: f, guarantee: guarantee} }
	c := &Checkers{
		faults:   f,
		warnings: warningCollector{samples: map[string]int{}, overThreshold: map[string]int{}},
		progress: &progressChecker{
			baseChecker: of(16),
			bound:       cfg.Progress.Microseconds(),
			health:      raftHealth{timeout: cmp.Or(cfg.ElectionTimeout, time.Second)},
		},
	}
	c.checkers = []checker{
		&durabilityChecker{
			baseChecker: of(1),
			written:     map[string]*versionMaxima{},
			versions:    map[string]uint64{},
			uploads:     map[string]history.Line{},
		},
		&linearizabilityChecker{baseChecker: of(2), registers: map[string]map[string]*registerValue{}},
		&monotonicVersionChecker{baseChecker: of(3), edges: map[string]*versionMaxima{}},
		&atomicityChecker{
			baseChecker:     of(4),
			responses:       map[responseKey]history.Line{},
			deployed:        map[string][]history.Line{},
			policyDecisions: map[responseKey]history.Line{},
		},
		&barrierChecker{baseChecker: of(5)},
		&badSnapshotChecker{
			baseChecker:       of(6),
			deployedValues:    map[string]bool{},
			unmatched:         map[string][]history.Line{},
			writeDuringFault:  map[string]history.Line{},
			acceptingResponse: map[string]history.Line{},
		},
		&staticStabilityChecker{baseChecker: of(7)},
		&stalenessChecker{baseChecker: of(8), nodes: map[string]bool{}},
		&dnsNameChecker{baseChecker: of(9), convergenceTimeout: cfg.Converges, known: map[string]*nameLifetime{}},
		&associationChecker{baseChecker: of(10)},
		&convergenceChecker{baseChecker: of(11), bound: cfg.Converges},
		&replicaChecker{baseChecker: of(12), seen: map[uint64]history.Line{}},
		&forgeryChecker{baseChecker: of(13)},
		&idempotencyChecker{baseChecker: of(14), ids: map[string]history.Line{}},
		&minVersionChecker{baseChecker: of(15)},
		c.progress,
	}
	return c
}

// Add processes the next line of the history.
func (c *Checkers) Add(l history.Line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults.add(l)
	c.warnings.add(l)
	c.stale.add(l, c.faults.stalenessBounds)
	for _, one := range c.checkers {
		one.add(l)
	}
}

// Verdicts returns the verdicts on all guarantees, in order. The history must be complete.
func (c *Checkers) Verdicts() []Verdict {
	c.mu.Lock()
	c.checkers[1].(*linearizabilityChecker).done = true
	c.checkers[3].(*atomicityChecker).now = math.MaxInt64
	c.checkers[5].(*badSnapshotChecker).now = math.MaxInt64
	c.mu.Unlock()
	out := make([]Verdict, len(c.checkers))
	for i := range c.checkers {
		out[i] = c.Verdict(i + 1)
	}
	return out
}

// Verdict returns the verdict on one guarantee, based on the history so far.
func (c *Checkers) Verdict(guarantee int) Verdict {
	c.mu.Lock()
	v := c.checkers[guarantee-1].verdict()
	if c.faults.effective.disturbedParts()&exerciseRequirements[guarantee].disturbed == 0 ||
		guarantee == 9 && (c.faults.dnsDelayed || c.warnings.edgesOnly) {
		v.Checked = 0
	}
	c.mu.Unlock()
	v.Guarantee, v.Title = guarantee, Titles[guarantee]
	switch {
	case v.Why != "":
		v.Result = Violated
	case v.Checked <= 0:
		v.Result, v.Why = NotExercised, "this requires "+exerciseRequirements[guarantee].takes
	default:
		v.Result = Held
	}
	return v
}

// faultTracker tracks the faults that are active at the current line of the history.
type faultTracker struct {
	effective    effectiveFaults
	active       map[string]history.Line
	certain      certainFaults
	lastHealedAt int64
	sawFault     bool
	// lastFaultStart contains, for each guarantee, the start of the last fault that could violate it.
	lastFaultStart map[int]int64
	// dnsDelayed is true if DNS changes may take effect long after the faults have ended.
	dnsDelayed bool
	// recentlyEnded contains the faults that ended recently. Return is the time of their end.
	recentlyEnded []history.Line
	// lastOverloadAt is the time of the last measurement that found the machine's CPUs overloaded, and overloaded is
	// true if that was the latest measurement. The time alone is not enough: an overloaded machine measures
	// rarely, so the time can be old while the overload continues.
	lastOverloadAt int64
	overloaded     bool
	// overloadEndedAt is the time of the first measurement after the last overload that found no overload.
	overloadEndedAt int64
	// stalenessBounds maps an edge's name to how long that edge keeps serving without contact to the control plane.
	// Edges without such a limit have no entry.
	stalenessBounds map[string]time.Duration
}

func (f *faultTracker) add(l history.Line) {
	f.effective.add(l)
	f.certain.add(l)
	switch l.Kind {
	case history.Fault:
		f.active[l.Key], f.sawFault = l, true
		for guarantee, could := range exerciseRequirements {
			if disturbedParts(l)&could.disturbed != 0 {
				f.lastFaultStart[guarantee] = l.Call
			}
		}
		if parsed, err := fault.Parse(l.Value); err == nil && (parsed.Kind == fault.Clock || parsed.DelaysChangesBeyond(Quick)) {
			f.dnsDelayed = true
		}
	case history.Machine:
		if l.Key == history.Load {
			waiting, _ := strconv.ParseFloat(l.Value, 64)
			if waiting > Starved {
				f.lastOverloadAt = l.Call
			} else if f.overloaded {
				f.overloadEndedAt = l.Call
			}
			f.overloaded = waiting > Starved
		}
	case history.Bound:
		f.stalenessBounds[l.Target] = time.Duration(l.Within) * time.Microsecond
	case history.Healed:
		over := f.active[l.Key]
		over.Return = l.Call
		expired := func(old history.Line) bool { return old.Return < l.Call-faultRetention.Microseconds() }
		f.recentlyEnded = append(slices.DeleteFunc(f.recentlyEnded, expired), over)
		delete(f.active, l.Key)
		f.lastHealedAt = max(f.lastHealedAt, l.Call)
	}
}

// overloadedDuring reports whether an operation may have suffered from an overload. An overload lasts until a measurement
// finds that it is over. The operation's line can follow that measurement in the history, so the times are compared.
func (f *faultTracker) overloadedDuring(l history.Line) bool {
	if l.Call < f.overloadEndedAt {
		return true
	}
	return f.overloaded || f.lastOverloadAt > 0 && l.Call < f.lastOverloadAt+clientRecoveryTime.Microseconds()
}

// stalenessExplainsDenial reports whether a denied request can be explained by the edge's staleness bound: an edge with
// such a bound denies everything after losing contact with the control plane for too long. That is
// plausible during a fault, shortly after one, or on an overloaded machine.
func (f *faultTracker) stalenessExplainsDenial(l history.Line) bool {
	denied := l.Outcome == history.Refused || l.Kind == history.Enter && l.Value == history.Denied
	bounded := f.stalenessBounds[l.Target] > 0 || l.Target == history.Edges && len(f.stalenessBounds) > 0
	news := len(f.active) == 0 && (!f.sawFault || l.Call > f.lastHealedAt+edgeReconnectTime.Microseconds())
	return denied && bounded && !(news && !f.overloadedDuring(l))
}

// explainsFailure reports whether something outside the guarantees can explain a failed operation: a fault of the
// target process or its clients, or an overloaded machine. A fault that corrupts configuration snapshots
// does not count, because the edge must keep responding during it.
func (f *faultTracker) explainsFailure(l history.Line) bool {
	if f.overloadedDuring(l) {
		return true
	}
	for _, a := range f.active {
		if a.FaultAffects(l.Target) && !affectsSnapshots(a) {
			return true
		}
	}
	return slices.ContainsFunc(f.recentlyEnded, func(over history.Line) bool {
		return over.FaultAffects(l.Target) && !affectsSnapshots(over) && l.Call < over.Return+clientRecoveryTime.Microseconds()
	})
}

// affectsSnapshots reports whether a fault corrupts or delays the snapshots that an edge receives.
func affectsSnapshots(f history.Line) bool {
	return strings.HasPrefix(f.Value, string(fault.Snapshots)+" ")
}

func corruptsSnapshots(l history.Line) bool {
	if !affectsSnapshots(l) {
		return false
	}
	f, _ := fault.Parse(l.Value)
	return f.Effect != fault.Late
}

// Starved is the number of runnable processes per CPU at which the machine counts as overloaded. Slow
// responses are then not held against the cluster.
const Starved = 4

const (
	// clientRecoveryTime is how long clients may still fail after a fault has ended, because it broke their
	// connections.
	clientRecoveryTime = 2 * time.Second
	// edgeReconnectTime is how long edges may take to find a node after a fault.
	edgeReconnectTime = 10 * time.Second
	// faultRetention is the age at which an ended fault no longer matters. It is longer than any operation
	// takes.
	faultRetention = time.Minute
)

// baseChecker records the first violation of a guarantee, and counts the observations that were checked. Checkers
// embed it.
type baseChecker struct {
	faults     *faultTracker
	guarantee  int
	checked    int
	why        string
	evidence   []history.Line
	suspicions []suspicion
}

// countObservation counts an observation that was checked against the guarantee, for Verdict.Checked. Observations count
// only after a fault has begun that could have violated the guarantee.
func (f *baseChecker) countObservation() {
	if _, exercised := f.faults.lastFaultStart[f.guarantee]; exercised {
		f.checked++
	}
}

func (f *baseChecker) recordViolation(why string, evidence ...history.Line) {
	if f.why == "" {
		f.why, f.evidence = why, evidence
	}
}

func (f *baseChecker) verdict() Verdict {
	return f.withSuspicions(Verdict{Checked: f.checked, Why: f.why, Evidence: f.evidence})
}

// versionMaxima stores, in order, each history line that reported a higher configuration version than all earlier
// lines. It can look up the highest version seen before a given time, and the highest version that does not
// exceed a given version.
type versionMaxima struct{ lines []history.Line }

func (m *versionMaxima) add(l history.Line) {
	if n := len(m.lines); n == 0 || l.Version > m.lines[n-1].Version {
		m.lines = append(m.lines, l)
	}
}

func (m *versionMaxima) highestBefore(us int64) (history.Line, bool) {
	if m == nil {
		return history.Line{}, false
	}
	at, _ := slices.BinarySearchFunc(m.lines, us, func(l history.Line, us int64) int {
		if l.Return < us {
			return -1
		}
		return 1
	})
	if at == 0 {
		return history.Line{}, false
	}
	return m.lines[at-1], true
}

// highestUpTo returns the line with the highest version that does not exceed the given version.
func (m *versionMaxima) highestUpTo(version uint64) (history.Line, bool) {
	if m == nil {
		return history.Line{}, false
	}
	at, _ := slices.BinarySearchFunc(m.lines, version, func(l history.Line, version uint64) int {
		if l.Version <= version {
			return -1
		}
		return 1
	})
	if at == 0 {
		return history.Line{}, false
	}
	return m.lines[at-1], true
}

// isAssociationWrite reports whether a write changes the endpoints of an API.
func isAssociationWrite(l history.Line) bool { return strings.HasPrefix(l.Key, history.Association) }
