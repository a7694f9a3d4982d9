package staleness

import (
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

// Change collects the history of one command's effect on an API. It is safe for concurrent use.
type Change struct {
	// interval is the time between two samples at one place.
	interval time.Duration

	mu sync.Mutex
	// started is the time at which the command started. Earlier responses define the old answers.
	started int64
	// now is the time of the latest line.
	now     int64
	commits []history.Line
	request string
	// edges holds the responses of each edge, and names holds the answers for each name at each DNS server.
	edges map[string]*series
	names map[string]map[string]*series
	// progress holds the latest Progress line for each name that the command changed.
	progress map[string]history.Line
	clock    dnsClock
}

// answer is the part of a response that a change can affect.
type answer struct {
	// text is the status and the decision of an HTTP response, or the addresses in a DNS answer.
	text string
	// digest is the hash of an HTTP response's body.
	digest string
}

// sample is one request that got a response.
type sample struct {
	sent, received int64
	version        uint64
	answer
}

// series contains the samples of one question at one place, in the order in which they were sent.
type series []sample

func (s *series) add(l history.Line, a answer) {
	i := len(*s)
	for i > 0 && (*s)[i-1].sent > l.Call {
		i--
	}
	if i > 0 && (*s)[i-1].answer == a {
		// Share the strings, because a long measurement has millions of equal answers.
		a = (*s)[i-1].answer
	}
	*s = slices.Insert(*s, i, sample{sent: l.Call, received: l.Return, version: l.Version, answer: a})
}

// before returns the samples at the beginning that were received before a time.
func (s series) before(at int64) series {
	if i := slices.IndexFunc(s, func(one sample) bool { return one.received >= at }); i >= 0 {
		return s[:i]
	}
	return s
}

func (s series) last() sample { return s[len(s)-1] }

// NewChange returns a Change for a history that samples each place at the given interval. The argument
// edges lists the edges that are expected to respond.
func NewChange(interval time.Duration, edges []string) *Change {
	c := &Change{
		interval: interval,
		started:  never,
		edges:    map[string]*series{},
		names:    map[string]map[string]*series{},
		progress: map[string]history.Line{},
	}
	for _, id := range edges {
		c.edges[id] = &series{}
	}
	return c
}

// never is later than any time in a history.
const never = 1 << 62

// Add adds the next line of the history.
func (c *Change) Add(l history.Line) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = max(c.now, l.Return)
	switch l.Kind {
	case history.Command:
		c.started = l.Call
	case history.Commit:
		c.commits = append(c.commits, l)
	case history.Progress:
		c.progress[l.Key] = l
	case history.DNSClock:
		c.clock.add(l)
	case history.Request:
		c.request = l.Key
		if s := seriesOf(c.edges, l.Target); l.Outcome == history.OK {
			s.add(l, answer{text: strconv.Itoa(l.Status) + " " + l.Value, digest: l.Digest})
		}
	case history.Resolve:
		if c.names[l.Key] == nil {
			c.names[l.Key] = map[string]*series{}
		}
		if s := seriesOf(c.names[l.Key], l.Target); l.Outcome == history.OK {
			s.add(l, answer{text: dnsAnswer(l)})
		}
	}
}

func seriesOf(places map[string]*series, place string) *series {
	if places[place] == nil {
		places[place] = &series{}
	}
	return places[place]
}

func dnsAnswer(l history.Line) string {
	switch {
	case len(l.Values) > 0:
		return strings.Join(l.Values, " ")
	case l.Code == "NOERROR":
		return "no address"
	}
	return l.Code
}

// Unsteady describes how the edges' responses varied before the command started. It returns an empty
// string if each edge always gave the same status. Without a steady old answer, no change can be measured.
func (c *Change) Unsteady() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.edges)) {
		baseline := c.edges[id].before(c.started)
		for _, s := range baseline {
			if s.text != baseline[0].text {
				return id + " responded with both " + baseline[0].text + " and " + s.text
			}
		}
	}
	return ""
}

// Result returns the result so far. The command must have ended, and all its commits must have been added.
func (c *Change) Result() Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := Result{Commits: len(c.commits), Questions: []Question{}}
	if len(c.commits) == 0 {
		return r
	}
	r.Questions = append(r.Questions, c.atEdges())
	for _, name := range slices.Sorted(maps.Keys(c.names)) {
		r.Questions = append(r.Questions, c.ofName(name))
	}
	return r
}

// atEdges returns the windows of the HTTP request.
func (c *Change) atEdges() Question {
	old := c.oldAnswers(c.edges)
	newest := c.commits[len(c.commits)-1].Version
	// Compare bodies only if the status did not change and the body is otherwise constant. A body that
	// contains a timestamp would else look like a new answer while revoked access still works.
	compared := func(a answer) answer { return answer{text: a.text} }
	fresh, changed, known := c.newAnswer(old, newest, compared)
	if !changed && c.steadyBodies() {
		compared = func(a answer) answer { return a }
		fresh, changed, known = c.newAnswer(old, newest, compared)
	}
	q := Question{Text: c.request, Changed: changed || !known, Resolution: Duration(c.interval)}
	ids := slices.Sorted(maps.Keys(c.edges))
	if len(ids) == 0 {
		return q
	}
	q.Before = old[ids[0]].text
	if !q.Changed {
		return q
	}
	causes := c.causes(compared)
	first := causes(old[ids[0]])
	q.Version, q.Operation = first.Version, first.Key
	for _, id := range ids {
		// A command with several commits can produce intermediate answers. An edge that is stuck at such an
		// answer is as stale as one that is stuck at the original answer.
		replaced := func(s sample) (at int64, isOld bool) {
			a := compared(s.answer)
			if changed && a == fresh || a != compared(old[id]) && s.version >= newest {
				return 0, false
			}
			return causes(s.answer).Return, true
		}
		w := c.window(id, *c.edges[id], old[id], first.Return, replaced, micro)
		switch {
		case w.State != Changed:
		case compared(old[id]) == fresh && w.OldAnswers == 0:
			// This edge gave the new answer even before the command.
			w = Window{Place: id, State: Unchanged, Before: w.Before, After: w.After}
		case w.Before == w.After:
			w.After += ", new body"
		}
		q.Windows = append(q.Windows, w)
	}
	return q
}

// oldAnswers returns each place's last answer before the command. A place that gave none gets the answer of
// another place. The map is empty if no place gave one.
func (c *Change) oldAnswers(places map[string]*series) map[string]answer {
	old := map[string]answer{}
	var other answer
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(places))) {
		if baseline := places[id].before(c.started); len(baseline) > 0 {
			other = baseline.last().answer
			old[id] = other
		}
	}
	for id := range places {
		if _, found := old[id]; !found && other.text != "" {
			old[id] = other
		}
	}
	return old
}

// newAnswer looks at the edges that have responded from the command's newest version. It returns the answer
// of such an edge that differs from the edge's old answer. The result known is false if no edge has the
// newest version yet. The function compared returns the part of an answer that counts.
func (c *Change) newAnswer(old map[string]answer, newest uint64, compared func(answer) answer) (fresh answer, changed, known bool) {
	for _, id := range slices.Sorted(maps.Keys(c.edges)) {
		s := *c.edges[id]
		if len(s) == 0 || s.last().version < newest {
			continue
		}
		known = true
		if a := compared(s.last().answer); a != compared(old[id]) {
			return a, true, true
		}
	}
	return answer{}, false, known
}

// steadyBodies reports whether each edge always sent the same body before it had any of the command's commits.
func (c *Change) steadyBodies() bool {
	for _, s := range c.edges {
		for _, one := range *s {
			if one.version < c.commits[0].Version && one.text == (*s)[0].text && one.digest != (*s)[0].digest {
				return false
			}
		}
	}
	return true
}

// drafts lists the types of records that do not affect an edge until the API is deployed, or that never do.
var drafts = []string{
	"rest-api", "resource", "model", "request-validator", "authorizer", "gateway-response",
	"documentation-part", "documentation-version", "dns-change", "token",
	"stack", "stack-resource", "stack-event", "stack-undo", "change-set", "bucket", "object", "upload",
}

// causes returns a function that finds the commit which replaced an answer of the edges. The commit's Return
// is the earliest time at which the commit is known to have happened.
//
// A command such as `terraform apply` makes many commits. The responses narrow the cause down to the versions
// after the newest one with that answer. Among these, the function takes the earliest that can affect an edge,
// so that the window is never too short.
func (c *Change) causes(compared func(answer) answer) func(answer) history.Line {
	lastVersion := map[answer]uint64{}
	for _, s := range c.edges {
		for _, one := range *s {
			a := compared(one.answer)
			lastVersion[a] = max(lastVersion[a], one.version)
		}
	}
	affecting := slices.DeleteFunc(slices.Clone(c.commits), func(l history.Line) bool {
		return !slices.ContainsFunc(l.Values, func(record string) bool { return !slices.Contains(drafts, record) })
	})
	if len(affecting) == 0 {
		affecting = slices.Clone(c.commits[:1])
	}
	timed := map[int]bool{}
	return func(a answer) history.Line {
		last := lastVersion[compared(a)]
		i := sort.Search(len(affecting), func(i int) bool { return affecting[i].Version > last })
		if i == len(affecting) {
			// An edge gave this answer although it had all commits, so a cache held the answer. Any commit
			// may be the cause.
			i = 0
		}
		if !timed[i] {
			timed[i] = true
			affecting[i].Return = c.commitTime(affecting[i])
		}
		return affecting[i]
	}
}

// commitTime returns the earliest time at which a commit is known to have happened. An edge's response can
// prove a commit before the control plane reports it.
func (c *Change) commitTime(commit history.Line) int64 {
	at := commit.Return
	for _, s := range c.edges {
		for _, one := range *s {
			if one.version >= commit.Version {
				at = min(at, one.received)
				break
			}
		}
	}
	return at
}

// ofName returns the windows of a DNS name.
func (c *Change) ofName(name string) Question {
	places := c.names[name]
	old := c.oldAnswers(places)
	progress, changed := c.progress[name]
	for id, s := range places {
		changed = changed || len(*s) > 0 && len(old) > 0 && s.last().answer != old[id]
	}
	q := Question{Text: name, DNS: true, DNSSpeed: c.clock.speed()}
	q.Resolution = Duration(float64(c.interval) * q.DNSSpeed)
	ids := slices.Sorted(maps.Keys(places))
	q.Before = old[ids[0]].text
	if !changed {
		return q
	}
	commit := c.commits[max(slices.IndexFunc(c.commits, func(l history.Line) bool { return l.Version == progress.Version }), 0)]
	at := c.commitTime(commit)
	q.Version, q.Operation = commit.Version, commit.Key
	for _, id := range ids {
		replaced := func(s sample) (int64, bool) { return at, s.answer == old[id] }
		w := c.window(id, *places[id], old[id], at, replaced, c.clock.at)
		if w.State == StillOld && !slices.Contains(progress.Members, id) {
			// The change does not affect this place. For example, a VPC with private DNS resolves every
			// API's name, whether or not the name exists.
			w = Window{Place: id, State: Unchanged, Before: w.Before, After: w.After}
		}
		q.Changed = q.Changed || w.State == Changed || slices.Contains(progress.Members, id)
		q.Windows = append(q.Windows, w)
	}
	if !q.Changed {
		q.Windows = nil
	}
	return q
}

// silence is how long a place must be without a response to count as not responding, in addition to a few
// sampling intervals.
const silence = 2 * time.Second

// window measures how long one place kept giving old answers after the commit at the time committed. The
// function replaced reports whether a sample has an old answer, and when a commit replaced that answer. The
// function clock converts a time of the history to the clock on which the window is measured.
func (c *Change) window(
	place string, samples series, old answer, committed int64,
	replaced func(sample) (at int64, isOld bool), clock func(int64) time.Duration,
) Window {
	w := Window{Place: place, Before: old.text, State: NoResponse}
	if len(samples) == 0 {
		w.State = NeverResponded
		return w
	}
	firstNew := int64(never)
	for _, s := range samples {
		at, isOld := replaced(s)
		if !isOld {
			firstNew = min(firstNew, s.received)
			continue
		}
		firstNew, committed = never, at
		if s.sent >= at {
			w.OldAnswers++
			w.Old = max(w.Old, Duration(clock(s.sent)-clock(at)))
		}
	}
	last := samples.last()
	switch {
	case firstNew != never:
		w.State = Changed
		w.After = last.text
		w.NewAfter = max(Duration(clock(firstNew)-clock(committed)), w.Old)
	case c.now-last.received < (silence + 4*c.interval).Microseconds():
		w.State = StillOld
		w.After = last.text
	}
	return w
}
