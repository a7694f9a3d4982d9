package usertraffic

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/requestclass"
)

// Period is an interval of time.
type Period struct{ From, To time.Time }

// Duration returns the length of the period.
func (p Period) Duration() time.Duration { return p.To.Sub(p.From) }

// Overlaps reports whether two periods share an instant.
func (p Period) Overlaps(other Period) bool {
	return !p.From.After(other.To) && !other.From.After(p.To)
}

// Contains reports whether the period includes an instant.
func (p Period) Contains(t time.Time) bool { return p.Overlaps(Period{t, t}) }

// Gap is a period in which the user's requests may have failed or waited without an edge reporting it.
type Gap struct {
	Period
	// Edge is empty if the gap concerns all edges.
	Edge string
	// Why is a clause, such as "edge1 did not report its requests".
	Why string
	// Unreported is true if the edge's record of requests is incomplete. ProcessFault is true if the experiment killed,
	// paused or restarted a process.
	Unreported   bool
	ProcessFault bool
}

// IsEffectOf reports whether g only records that an edge stopped reporting under the fault of another gap.
func (g Gap) IsEffectOf(other Gap) bool {
	return g.Unreported && other.ProcessFault && g.Edge == other.Edge && g.Overlaps(other.Period)
}

// Flow is the traffic from one VPC to one API.
type Flow struct {
	Name string
	// Public is true if the requests came from outside any VPC.
	Public bool
	// Busy contains the periods in which requests were in flight, sorted by their start.
	Busy     []Period
	Requests int
	Errors   int
	// Rejections counts the errors that are a backend's own 4xx responses. The first of them ended at FirstRejection.
	Rejections     int
	FirstRejection time.Time
	// Answers contains the start and the end of each success and each rejection. All flows together store at most maxAnswers.
	Answers []Period
}

// Coverage describes which of the user's traffic a run has seen.
type Coverage struct {
	Requests  int
	Errors    int
	Redirects int
	Flows     []Flow
	Gaps      []Gap
	// Failures contains the start and the end of each failed request, and MoreFailures counts the failures beyond maxFailures.
	// Like Usage, both omit the requests that Postern's own gate commands have sent.
	Failures     []Period
	MoreFailures int
	Usage        requestclass.Usage
	Caches       []CacheUse
	// Unanswered contains the first maxFailures requests that have ended without a status, but not those of gates.
	Unanswered []Period
	// Slow contains the slow requests that have succeeded or have not finished, but not those of gates.
	Slow []SlowRequest
	// Stalls contains the last time at which a client's connection or lookup met an outage, by its destination.
	Stalls map[string]time.Time
}

// SlowRequest is a request that took at least slowRequest. If it is unfinished, its period ends with the run.
type SlowRequest struct {
	Period
	Unfinished bool
}

const slowRequest = 300 * time.Millisecond

const (
	maxFailures = 1 << 14
	maxAnswers  = 1 << 18
)

// mergeDistance is the distance below which the periods of two requests are merged, to limit memory use.
const mergeDistance = 20 * time.Millisecond

// Collector derives the Coverage from the lines of a history. The zero value is ready for use, and is safe for
// concurrent use.
type Collector struct {
	mu        sync.Mutex
	requests  int
	errors    int
	redirects int
	responses map[apiMethod]responseCounts
	// The times in flows and gaps are offsets from the zero time, until Coverage adds the history's epoch.
	flows map[string]*Flow
	gaps  []Gap
	// open contains the indexes of the gaps of active faults, by the faults' keys.
	open         map[string][]int
	failures     []Period
	moreFailures int
	unanswered   []Period
	answers      int
	slow         []SlowRequest
	usage        requestclass.Usage
	caches       map[cacheKey]*CacheUse
}

func timeAtOffset(microseconds int64) time.Time {
	return time.Time{}.Add(time.Duration(microseconds) * time.Microsecond)
}

// forever is the end of a gap whose fault has not ended.
var forever = time.Time{}.AddDate(100, 0, 0)

// Add examines a line of the history.
func (c *Collector) Add(l history.Line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.flows == nil {
		c.flows = map[string]*Flow{}
		c.responses = map[apiMethod]responseCounts{}
		c.open = map[string][]int{}
		c.caches = map[cacheKey]*CacheUse{}
	}
	period := Period{timeAtOffset(l.Call), timeAtOffset(l.Return)}
	switch l.Kind {
	case history.UserRequest:
		c.addRequest(l, period)
		c.addIfSlow(l, period)
		c.countRedirects(l, period)
		c.addReserves(l, period.From)
	case history.Unseen:
		why := strings.TrimSpace(l.Target + " " + l.Value)
		c.gaps = append(c.gaps, Gap{Period: period, Edge: l.Target, Why: why, Unreported: l.Target != ""})
	case history.PathChange:
		// Changes before the first request only prepare the experiment.
		if c.hasRequestBefore(period.From) {
			why := fmt.Sprintf("the call of %s can stop requests before an edge sees them", l.Key)
			c.gaps = append(c.gaps, Gap{Period: Period{period.From, forever}, Why: why})
		}
	case history.Fault:
		for _, edge := range EdgesWithUnseenFailures(l) {
			c.open[l.Key] = append(c.open[l.Key], len(c.gaps))
			why := fmt.Sprintf("the fault %q can stop or delay requests before an edge sees them", l.Value)
			c.gaps = append(c.gaps, Gap{Period: Period{period.From, forever}, Edge: edge, Why: why, ProcessFault: isProcessFault(l)})
		}
	case history.Healed:
		for _, i := range c.open[l.Key] {
			c.gaps[i].To = period.To
		}
		delete(c.open, l.Key)
	}
}

func (c *Collector) addRequest(l history.Line, period Period) {
	c.requests++
	if l.Outcome != history.OK {
		c.errors++
	}
	switch {
	case l.Outcome == history.OK || l.FromGate:
	case len(c.failures) < maxFailures:
		c.failures = append(c.failures, period)
	default:
		c.moreFailures++
	}
	if l.Status == 0 && !l.FromGate && len(c.unanswered) < maxFailures {
		c.unanswered = append(c.unanswered, period)
	}
	name := "from " + l.Client
	if l.Client == Public {
		name = "from outside any VPC"
	}
	if l.Key != "" {
		name += " to the API " + l.Key
	}
	flow := c.flows[name]
	if flow == nil {
		flow = &Flow{Name: name, Public: l.Client == Public}
		c.flows[name] = flow
	}
	c.countInFlow(flow, l, period)
	if n := len(flow.Busy); n > 0 {
		last := &flow.Busy[n-1]
		if !period.From.Before(last.From) && period.From.Sub(last.To) < mergeDistance {
			last.To = slices.MaxFunc([]time.Time{last.To, period.To}, time.Time.Compare)
			return
		}
	}
	flow.Busy = append(flow.Busy, period)
}

func (c *Collector) countInFlow(flow *Flow, l history.Line, period Period) {
	flow.Requests++
	if l.Outcome != history.OK {
		flow.Errors++
	}
	isRejected := l.Class == requestclass.Rejected
	if isRejected {
		flow.Rejections++
		flow.FirstRejection = cmp.Or(flow.FirstRejection, period.To)
	}
	if (l.Outcome == history.OK || isRejected) && c.answers < maxAnswers {
		c.answers++
		flow.Answers = append(flow.Answers, period)
	}
}

func (c *Collector) addIfSlow(l history.Line, period Period) {
	unfinished := l.Outcome == history.Unknown
	if period.Duration() < slowRequest || l.FromGate || l.Outcome != history.OK && !unfinished {
		return
	}
	if len(c.slow) == maxFailures {
		// The longest requests decide whether a fault has held one up.
		slices.SortFunc(c.slow, func(a, b SlowRequest) int { return cmp.Compare(b.Duration(), a.Duration()) })
		c.slow = c.slow[:maxFailures/2]
	}
	c.slow = append(c.slow, SlowRequest{Period: period, Unfinished: unfinished})
}

// AddUnfinished adds the requests that were in flight at the end of the run.
func (c *Collector) AddUnfinished(lines []history.Line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range lines {
		c.addIfSlow(l, Period{timeAtOffset(l.Call), timeAtOffset(l.Return)})
	}
}

// ForgetFailures removes the failures at the given times of the history from Coverage.Failures.
func (c *Collector) ForgetFailures(times []int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := map[time.Time]int{}
	for _, at := range times {
		counts[timeAtOffset(at)]++
	}
	c.failures = slices.DeleteFunc(c.failures, func(request Period) bool {
		counts[request.To]--
		return counts[request.To] >= 0
	})
}

func (c *Collector) hasRequestBefore(t time.Time) bool {
	for _, flow := range c.flows {
		if flow.Busy[0].From.Before(t) {
			return true
		}
	}
	return false
}

func isProcessFault(l history.Line) bool {
	// Parse fails only for a restart, which is a fault of a process.
	f, err := fault.Parse(l.Value)
	return err != nil || f.Kind == fault.Process
}

// CanActUnseen reports whether the fault of a history line can stop or delay requests before an edge sees them.
func CanActUnseen(l history.Line) bool { return len(EdgesWithUnseenFailures(l)) > 0 }

// EdgesWithUnseenFailures returns the edges whose clients a fault can affect without the edge noticing. An empty name
// means all edges.
func EdgesWithUnseenFailures(l history.Line) (edges []string) {
	switch f, _ := fault.Parse(l.Value); {
	case isProcessFault(l), f.IsOnClientLink():
	case f.Has(fault.Unseen):
		return []string{""}
	default:
		return nil
	}
	for _, member := range l.Members {
		switch fault.PartsOf(member) {
		case fault.PartEdges:
			edges = append(edges, member)
		case fault.PartDNS:
			edges = append(edges, "")
		}
	}
	return edges
}

// Coverage returns the coverage so far of a history that began at epoch.
func (c *Collector) Coverage(epoch time.Time) *Coverage {
	c.mu.Lock()
	defer c.mu.Unlock()
	absolute := func(p Period) Period {
		return Period{epoch.Add(p.From.Sub(time.Time{})), epoch.Add(p.To.Sub(time.Time{}))}
	}
	coverage := &Coverage{
		Requests:     c.requests,
		Errors:       c.errors,
		Redirects:    c.redirects,
		MoreFailures: c.moreFailures,
		Usage:        c.usage,
		Caches:       c.cacheUses(epoch),
	}
	for _, request := range c.failures {
		coverage.Failures = append(coverage.Failures, absolute(request))
	}
	for _, request := range c.unanswered {
		coverage.Unanswered = append(coverage.Unanswered, absolute(request))
	}
	for _, request := range c.slow {
		request.Period = absolute(request.Period)
		coverage.Slow = append(coverage.Slow, request)
	}
	for _, gap := range c.gaps {
		gap.Period = absolute(gap.Period)
		coverage.Gaps = append(coverage.Gaps, gap)
	}
	for _, collected := range c.flows {
		flow := *collected
		flow.FirstRejection = absolute(Period{To: flow.FirstRejection}).To
		flow.Answers = nil
		for _, period := range collected.Answers {
			flow.Answers = append(flow.Answers, absolute(period))
		}
		flow.Busy = nil
		for _, period := range collected.Busy {
			flow.Busy = append(flow.Busy, absolute(period))
		}
		slices.SortFunc(flow.Busy, func(a, b Period) int { return a.From.Compare(b.From) })
		coverage.Flows = append(coverage.Flows, flow)
	}
	slices.SortFunc(coverage.Flows, func(a, b Flow) int { return strings.Compare(a.Name, b.Name) })
	return coverage
}
