package report

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/leadership"
)

// cellCount is the number of intervals on the time axis. For a run of an hour, each is 12 seconds long.
const cellCount = 300

// span is a part of the time axis, in microseconds.
type span struct {
	from, to  int64
	text, key string
}

// outcomeCounts contains the number of requests to one process in one interval of the time axis, by outcome.
type outcomeCounts struct{ ok, refused, failed int }

// processStats summarizes the requests that clients sent to one process.
type processStats struct {
	calls.Stats
	Name string
	// Gap is the longest time in which the process received requests but none succeeded.
	Gap                 time.Duration
	GapAt               int64
	cells               [cellCount]outcomeCounts
	lastSuccess, lastAt int64
	begun               bool
}

// historySummary contains the data from a history that the page shows.
type historySummary struct {
	length     int64
	faults     []span
	leadership leadership.Summary
	endpoints  map[string]*processStats
	requests   calls.Tally
	// userCells holds the user's requests for each interval of the time axis. It is nil if there are none.
	userCells *[cellCount]calls.Stats
	// lacksUserRequests is true if a chart of the user's requests would omit failures that no edge has seen.
	lacksUserRequests bool
	// places holds, for each edge and DNS server, when it reached each version. newest holds when clients
	// received the acknowledgment of each new highest version.
	places  map[string][]versionChange
	newest  []versionChange
	names   map[string][]span
	machine map[string]*[cellCount]float64
}

type versionChange struct {
	at      int64
	version uint64
}

// summarizeHistory gathers the report's data from a history. It reads the history twice: the first pass finds the
// length of the run, which determines the size of the intervals on the time axis. The axis extends at least
// to until.
func summarizeHistory(lines func() iter.Seq2[history.Line, error], until time.Duration) (*historySummary, error) {
	c := &historySummary{
		length: max(until.Microseconds(), 1), endpoints: map[string]*processStats{},
		places: map[string][]versionChange{}, names: map[string][]span{}, machine: map[string]*[cellCount]float64{},
	}
	for l, err := range lines() {
		if err != nil {
			return nil, err
		}
		c.length = max(c.length, l.Return)
	}
	open := map[string]int{}
	for l, err := range lines() {
		if err != nil {
			return nil, err
		}
		c.addLine(l, open)
		c.requests.Add(l)
	}
	for _, e := range c.endpoints {
		e.endOutage(e.lastAt)
	}
	return c, nil
}

func (c *historySummary) cellIndex(us int64) int {
	return int(max(min(us*cellCount/c.length, cellCount-1), 0))
}

func (c *historySummary) addLine(l history.Line, open map[string]int) {
	if calls.IsCountedCall(l) {
		c.addRequest(l)
	}
	switch l.Kind {
	case history.Fault:
		open[l.Key] = len(c.faults)
		c.faults = append(c.faults, span{l.Call, c.length, l.Value, l.Key})
	case history.Healed:
		if i, ok := open[l.Key]; ok {
			c.faults[i].to = l.Call
		}
	case history.Place:
		c.places[l.Target] = append(c.places[l.Target], versionChange{l.Call, l.Version})
	case history.Machine:
		value, _ := strconv.ParseFloat(l.Value, 64)
		if c.machine[l.Key] == nil {
			c.machine[l.Key] = &[cellCount]float64{}
		}
		at := &c.machine[l.Key][c.cellIndex(l.Call)]
		*at = max(*at, value)
	case history.Resolve:
		c.addDNSAnswer(l)
	case history.Write:
		if n := len(c.newest); l.Outcome == history.OK && (n == 0 || l.Version > c.newest[n-1].version) {
			c.newest = append(c.newest, versionChange{l.Return, l.Version})
		}
	}
}

func (c *historySummary) addDNSAnswer(l history.Line) {
	if l.Outcome != history.OK {
		return
	}
	text := "no address"
	if l.Value != "" {
		text = "resolves"
	}
	key := l.Key + " at " + l.Target
	all := c.names[key]
	if n := len(all); n > 0 && all[n-1].text == text {
		all[n-1].to = l.Return
		return
	}
	c.names[key] = append(all, span{from: l.Return, to: l.Return, text: text})
}

func (c *historySummary) addRequest(l history.Line) {
	name := l.Target
	if l.Kind == history.UserRequest {
		name = "your requests at " + l.Target
		if c.userCells == nil {
			c.userCells = &[cellCount]calls.Stats{}
		}
		c.userCells[c.cellIndex(l.Call)].Add(l)
	}
	e := c.endpoints[name]
	if e == nil {
		e = &processStats{Name: name}
		c.endpoints[name] = e
	}
	if !e.begun {
		e.begun, e.lastSuccess = true, l.Call
	}
	// Assign the request to the interval in which it started, so that a hanging request shows as a failure
	// from its beginning.
	cell := c.cellIndex(l.Call)
	e.Add(l)
	e.lastAt = max(e.lastAt, l.Return)
	switch at := &e.cells[cell]; l.Outcome {
	case history.OK:
		at.ok++
		e.endOutage(l.Return)
	case history.Refused:
		at.refused++
		e.endOutage(l.Return)
	default:
		at.failed++
	}
}

func (e *processStats) endOutage(until int64) {
	if gap := time.Duration(until-e.lastSuccess) * time.Microsecond; gap > e.Gap {
		e.Gap, e.GapAt = gap, e.lastSuccess
	}
	e.lastSuccess = max(e.lastSuccess, until)
}

// versionLag returns, for each interval of the time axis, how long an edge or DNS server had been behind an
// acknowledged write.
func (c *historySummary) versionLag(place string) (lags [cellCount]time.Duration, known [cellCount]bool) {
	had := uint64(0)
	next, newer := 0, 0
	steps := c.places[place]
	for i := range cellCount {
		now := c.length * int64(i+1) / cellCount
		for next < len(steps) && steps[next].at <= now {
			had = max(had, steps[next].version)
			next++
		}
		for newer < len(c.newest) && c.newest[newer].version <= had {
			newer++
		}
		known[i] = next > 0
		if newer < len(c.newest) && c.newest[newer].at < now {
			lags[i] = time.Duration(now-c.newest[newer].at) * time.Microsecond
		}
	}
	return lags, known
}

func sortedNames[V any](m map[string]V) []string {
	return slices.SortedFunc(maps.Keys(m), func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) })
}
