// Package check judges a history by the numbered guarantees of docs/guarantees.md.
//
// Each guarantee has a checker that reads the history once, line by line. A verdict says
// that the guarantee held, that it was violated, with the shortest evidence, or that it was
// not exercised: no fault of the run could have broken it (see exercises), so the run proves
// nothing. The package knows nothing of clusters: two histories with the same lines get
// the same verdicts.
package check

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// Result is the result of a verdict.
type Result string

// The results.
const (
	Held         Result = "held"
	Violated     Result = "violated"
	NotExercised Result = "not exercised"
)

// Verdict is what a history says about one guarantee.
type Verdict struct {
	Guarantee int    `json:"guarantee"`
	Title     string `json:"title"`
	Result    Result `json:"result"`
	// Checked is how many observations could have shown a violation while, or after, a fault
	// was in force that could have caused it.
	Checked int `json:"checked"`
	// Why and Evidence explain a violation. Of a guarantee that was not exercised, Why says what
	// that takes.
	Why      string         `json:"why,omitempty"`
	Evidence []history.Line `json:"evidence,omitempty"`
}

// Config has what the history does not say.
type Config struct {
	// Converges bounds the time from the end of the last fault until every place has the
	// newest version.
	Converges time.Duration
	// Brief is how long a fault must last to exercise anything, unless it ends a process.
	Brief time.Duration
}

// Titles are the guarantees in a few words each, by their numbers.
var Titles = [...]string{
	1:  "acknowledged writes survive",
	2:  "control-plane operations are linearizable",
	3:  "an edge's version never goes back",
	4:  "one version decides a request",
	5:  "after wait, no edge decides by an older version",
	6:  "bad snapshots are never served",
	7:  "edges and DNS answer without a control plane",
	8:  "beyond the staleness bound, an edge denies",
	9:  "DNS never invents a name and forgets removed ones",
	10: "associations break no other name",
	11: "after all faults, every place gets the newest version",
	12: "replicas with the same version have the same state",
	13: "requests can't forge where they come from",
	14: "repeated creates take effect once",
}

// checker follows one guarantee.
type checker interface {
	add(l history.Line)
	verdict() Verdict
}

// Checkers judge a history while it is read or recorded. They are safe for concurrent use.
type Checkers struct {
	mu       sync.Mutex
	faults   *faults
	all      []checker
	warnings warnings
}

// New returns the checkers of all guarantees.
func New(cfg Config) *Checkers {
	f := &faults{brief: cfg.Brief, active: map[string]history.Line{}, imposed: map[string]int64{}, bounds: map[string]time.Duration{}, began: map[int]int64{}}
	of := func(guarantee int) first { return first{faults: f, guarantee: guarantee} }
	return &Checkers{faults: f, warnings: warnings{samples: map[string]int{}, over: map[string]int{}}, all: []checker{
		&durable{first: of(1), written: map[string]*maxima{}, versions: map[string]uint64{}, uploads: map[string]history.Line{}},
		&linearizable{first: of(2), registers: map[string]map[string]*value{}},
		&forward{first: of(3), edges: map[string]*maxima{}},
		&atomicity{first: of(4), answers: map[answer]history.Line{}, deployed: map[string][]history.Line{}, entered: map[answer]history.Line{}},
		&barrier{first: of(5)},
		&snapshots{first: of(6), values: map[string]bool{}, early: map[string][]history.Line{}, news: map[string]history.Line{}, took: map[string]history.Line{}},
		&stability{first: of(7)},
		&staleness{first: of(8), nodes: map[string]bool{}},
		&names{first: of(9), converges: cfg.Converges, known: map[string]*life{}},
		&associations{first: of(10)},
		&convergence{first: of(11), bound: cfg.Converges},
		&replicas{first: of(12), seen: map[uint64]history.Line{}},
		&forgery{first: of(13)},
		&repeats{first: of(14), ids: map[string]history.Line{}},
	}}
}

// Add takes the next line of the history.
func (c *Checkers) Add(l history.Line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults.add(l)
	c.warnings.add(l)
	for _, one := range c.all {
		one.add(l)
	}
}

// Verdicts returns one verdict for each guarantee, in their order, on a history that has
// ended.
func (c *Checkers) Verdicts() []Verdict {
	c.mu.Lock()
	c.all[1].(*linearizable).done = true
	c.all[3].(*atomicity).now = math.MaxInt64
	c.all[5].(*snapshots).now = math.MaxInt64
	c.mu.Unlock()
	out := make([]Verdict, len(c.all))
	for i := range c.all {
		out[i] = c.Verdict(i + 1)
	}
	return out
}

// Verdict returns the verdict on one guarantee, as far as the history goes.
func (c *Checkers) Verdict(guarantee int) Verdict {
	c.mu.Lock()
	v := c.all[guarantee-1].verdict()
	if c.faults.disturbed&exercises[guarantee].disturbed == 0 || guarantee == 9 && (c.faults.delayed || c.warnings.edgesOnly) {
		v.Checked = 0
	}
	c.mu.Unlock()
	v.Guarantee, v.Title = guarantee, Titles[guarantee]
	switch {
	case v.Why != "":
		v.Result = Violated
	case v.Checked <= 0:
		v.Result, v.Why = NotExercised, "this takes "+exercises[guarantee].takes
	default:
		v.Result = Held
	}
	return v
}

// faults are those in force at the current line.
type faults struct {
	brief     time.Duration
	young     []history.Line // in force, but without an effect so far (see struck)
	missed    []string       // faults that lasted, and ended without an effect
	disturbed parts          // by faults that had an effect
	active    map[string]history.Line
	// imposed has when all who were to have an active fault confirmed it.
	imposed map[string]int64
	healed  int64 // when the last one ended
	any     bool
	began   map[int]int64 // when the last one began that could break a guarantee
	// delayed names may come and go long after the faults have ended.
	delayed bool
	// ended are those of the last seconds, with the time of their end in Return.
	ended []history.Line
	// starved is when the machine last had too few processors for all, and starves whether
	// that is so since the last measurement: a starved machine measures rarely.
	starved int64
	starves bool
	bounds  map[string]time.Duration // of edges that deny without news
}

func (f *faults) add(l history.Line) {
	if l.Kind == history.Fault {
		f.young = append(f.young, l)
	}
	f.young = slices.DeleteFunc(f.young, func(young history.Line) bool {
		if struck(young, l, f.brief) {
			f.disturbed |= disturbed(young)
			return true
		}
		over := l.Kind == history.Healed && l.Key == young.Key
		if over && l.Call-young.Call >= f.brief.Microseconds() && !slices.Contains(f.missed, young.Value) {
			f.missed = append(f.missed, young.Value)
		}
		return over
	})
	switch l.Kind {
	case history.Fault:
		f.active[l.Key], f.any = l, true
		for guarantee, could := range exercises {
			if disturbed(l)&could.disturbed != 0 {
				f.began[guarantee] = l.Call
			}
		}
		if parsed, err := fault.Parse(l.Value); err == nil && (parsed.Kind == fault.Clock || DelaysNames(parsed, 0)) {
			f.delayed = true
		}
	case history.Machine:
		if l.Key == history.Load {
			waiting, _ := strconv.ParseFloat(l.Value, 64)
			if f.starves = waiting > Starved; f.starves {
				f.starved = l.Call
			}
		}
	case history.Bound:
		f.bounds[l.Target] = time.Duration(l.Within) * time.Microsecond
	case history.Imposed:
		f.imposed[l.Key] = l.Call
	case history.Healed:
		delete(f.imposed, l.Key)
		over := f.active[l.Key]
		over.Return = l.Call
		f.ended = append(slices.DeleteFunc(f.ended, func(old history.Line) bool { return old.Return < l.Call-forgotten.Microseconds() }), over)
		delete(f.active, l.Key)
		f.healed = max(f.healed, l.Call)
	}
}

// slow reports whether the machine had no processors to spare during an operation.
func (f *faults) slow(l history.Line) bool {
	return f.starves || f.starved > 0 && l.Call < f.starved+recovery.Microseconds()
}

// mayDeny reports whether a denial can come from an edge that had no news for longer than its
// staleness bound.
func (f *faults) mayDeny(l history.Line) bool {
	denied := l.Outcome == history.Refused || l.Kind == history.Enter && l.Value == history.Denied
	bounded := f.bounds[l.Target] > 0 || l.Target == history.Edges && len(f.bounds) > 0
	news := len(f.active) == 0 && (!f.any || l.Call > f.healed+reconnected.Microseconds())
	return denied && bounded && !(news && !f.slow(l))
}

// touched reports whether something besides Postern can explain that an operation failed: a
// fault that concerned the process that was asked, or its clients, or a machine without
// processors to spare. Bad snapshots explain nothing: an edge answers as before.
func (f *faults) touched(l history.Line) bool {
	if f.slow(l) {
		return true
	}
	for _, a := range f.active {
		if a.Concerns(l.Target) && !spoils(a) {
			return true
		}
	}
	return slices.ContainsFunc(f.ended, func(over history.Line) bool {
		return over.Concerns(l.Target) && !spoils(over) && l.Call < over.Return+recovery.Microseconds()
	})
}

// spoils reports whether a fault is about the snapshots that an edge is sent.
func spoils(f history.Line) bool { return strings.HasPrefix(f.Value, "snapshots ") }

// Starved is the number of processes that wait for each processor from which on slow answers
// prove nothing.
const Starved = 4

const (
	// recovery is how long clients may notice a fault that has ended: it has broken their
	// connections.
	recovery = 2 * time.Second
	// reconnected is how long edges may take to find a node after a fault.
	reconnected = 10 * time.Second
	// forgotten is longer than any operation.
	forgotten = time.Minute
)

// first keeps the first violation of a guarantee.
type first struct {
	faults    *faults
	guarantee int
	checked   int
	why       string
	evidence  []history.Line
}

// saw counts an observation that shows no violation, unless no fault could have caused one.
func (f *first) saw() {
	if _, exercised := f.faults.began[f.guarantee]; exercised {
		f.checked++
	}
}

func (f *first) violated(why string, evidence ...history.Line) {
	if f.why == "" {
		f.why, f.evidence = why, evidence
	}
}

func (f *first) verdict() Verdict {
	return Verdict{Checked: f.checked, Why: f.why, Evidence: f.evidence}
}

// maxima answers which line had the highest version among those that ended before an
// instant.
type maxima struct{ lines []history.Line }

func (m *maxima) add(l history.Line) {
	if n := len(m.lines); n == 0 || l.Version > m.lines[n-1].Version {
		m.lines = append(m.lines, l)
	}
}

func (m *maxima) before(us int64) (history.Line, bool) {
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

// upTo returns the line with the highest version up to one.
func (m *maxima) upTo(version uint64) (history.Line, bool) {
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

// isAssociation reports whether a write changes the endpoints of an API.
func isAssociation(l history.Line) bool { return strings.HasPrefix(l.Key, history.Association) }
