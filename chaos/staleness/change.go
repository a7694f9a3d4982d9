package staleness

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestclass"
)

// ChangeTracker collects the history of one command's effect on an API. It is safe for concurrent use.
type ChangeTracker struct {
	// interval is the time between two samples at one place.
	interval time.Duration
	expected Expectation

	mu     sync.Mutex
	config Configuration
	// started is the time at which the command started. Earlier responses define the old answers.
	started int64
	// now is the time of the latest line.
	now     int64
	commits []history.Line
	request string
	// lastClass is the class of the latest response.
	lastClass requestclass.Class
	// edges holds the responses of each edge, and names holds the answers for each name at each DNS server.
	edges map[string]*sampleSeries
	names map[dnsQuery]map[string]*sampleSeries
	// connections holds the attempts to open a connection, for each address of the VPC endpoint.
	connections map[string]*sampleSeries
	// progress holds the latest Progress line for each name that the command changed.
	progress map[string]history.Line
	clock    dnsClock
}

// Configuration is what the cluster's configuration says after the command. The samples cannot show these facts, or
// would show them only by luck.
type Configuration struct {
	// CanaryPercent is the share of the requests that the stage's canary gets.
	CanaryPercent float64
	// Cached is true if the stage caches responses.
	Cached bool
	// AuthorizerCached is true if an authorizer of the API may cache its results.
	AuthorizerCached bool
	// AuthorizersChanged is true if the command may have deployed other authorizers.
	AuthorizersChanged bool
	// AccessChanged is true if the command may have changed who can call the API.
	AccessChanged bool
	// MethodRemoved is true if the request no longer matches a method.
	MethodRemoved bool
	// Blocked lists the endpoint's addresses to which the network now allows no connection. Restricted is true if it
	// stops any connections, even if only those from some source ports.
	Blocked    []string
	Restricted bool
	// NetworkUnknown says why Blocked and Restricted could not be determined, or is empty.
	NetworkUnknown string
}

// cachesAnswers reports whether an edge that has a commit can still give an answer from before the commit.
func (c Configuration) cachesAnswers() bool { return c.Cached || c.AuthorizerCached }

// cacheCanDelay reports whether a cache can explain why an answer follows a change of the API itself late. A stage's
// cache holds no denials, and an authorizer's cache delays only a change of the authorizer.
func (c Configuration) cacheCanDelay(fresh answer) bool {
	return c.Cached && fresh.decision != history.Denied || c.AuthorizerCached && c.AuthorizersChanged
}

// splitsTraffic reports whether the stage and its canary both get requests.
func (c Configuration) splitsTraffic() bool { return c.CanaryPercent > 0 && c.CanaryPercent < 100 }

// answer is the part of a response that a change can affect.
type answer struct {
	// text is the status and the decision of an HTTP response, or the addresses in a DNS answer.
	text     string
	status   int
	decision string
	// masked is true if the status of an HTTP response makes an error look like a success.
	masked bool
	// digest is the hash of an HTTP response's body, and matched is true if the body contains the expected text.
	digest  string
	matched bool
}

// withoutDigest returns the answer without the hash of its body.
func (a answer) withoutDigest() answer {
	a.digest = ""
	return a
}

// sample is one request that got a response.
type sample struct {
	sent, received int64
	version        uint64
	answer
}

// sampleSeries contains the samples of one question at one place, in the order in which they were sent.
type sampleSeries []sample

func (s *sampleSeries) add(l history.Line, a answer) {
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

// receivedBefore returns the samples at the beginning that were received before a time.
func (s sampleSeries) receivedBefore(at int64) sampleSeries {
	if i := slices.IndexFunc(s, func(one sample) bool { return one.received >= at }); i >= 0 {
		return s[:i]
	}
	return s
}

func (s sampleSeries) last() sample { return s[len(s)-1] }

// NewChangeTracker returns a ChangeTracker for a history that samples each place at the given interval. The argument
// edges lists the edges that are expected to respond.
func NewChangeTracker(interval time.Duration, edges []string, expected Expectation) *ChangeTracker {
	c := &ChangeTracker{
		interval:    interval,
		expected:    expected,
		started:     never,
		edges:       map[string]*sampleSeries{},
		names:       map[dnsQuery]map[string]*sampleSeries{},
		connections: map[string]*sampleSeries{},
		progress:    map[string]history.Line{},
	}
	for _, id := range edges {
		c.edges[id] = &sampleSeries{}
	}
	return c
}

// never is later than any time in a history.
const never = 1 << 62

// Add adds the next line of the history.
func (c *ChangeTracker) Add(l history.Line) {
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
			text := strconv.Itoa(l.Status) + " " + l.Value
			masked := l.Class.IsMaskedBy(l.Status)
			if masked && l.Value == history.Allowed {
				text += " (masks an error)"
			}
			c.lastClass = l.Class
			s.add(l, answer{text: text, status: l.Status, decision: l.Value, masked: masked, digest: l.Digest, matched: l.Matched})
		}
	case history.Connect:
		c.addConnection(l)
	case history.Resolve:
		query := dnsQuery{name: l.Key, ipv6: l.IPv6}
		if c.names[query] == nil {
			c.names[query] = map[string]*sampleSeries{}
		}
		if s := seriesOf(c.names[query], l.Target); l.Outcome == history.OK {
			s.add(l, answer{text: dnsAnswer(l)})
		}
	}
}

func seriesOf(places map[string]*sampleSeries, place string) *sampleSeries {
	if places[place] == nil {
		places[place] = &sampleSeries{}
	}
	return places[place]
}

func dnsAnswer(l history.Line) string {
	switch {
	case len(l.Values) > 0:
		return strings.Join(l.Values, " ")
	case l.Code == "NOERROR":
		return noAddress
	}
	return l.Code
}

// WhyUnmeasurable says why the responses before the command allow no measurement, or returns an empty string. Each edge
// must always have given the same status, and that answer must differ from the expected one.
func (c *ChangeTracker) WhyUnmeasurable() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.edges)) {
		baseline := c.edges[id].receivedBefore(c.started)
		for _, s := range baseline {
			if s.text != baseline[0].text {
				return "the API's response varies even without a change: " + id + " responded with both " + baseline[0].text + " and " +
					s.text + ". A canary can cause this, and so can a rate limit, which a longer --interval avoids"
			}
			if c.expected.describesResponse() && c.expected.matches(s.answer) {
				return id + " already responds with " + c.expected.String() + " to " + c.request + ". Choose a request that the command changes"
			}
		}
	}
	return ""
}

// SetConfiguration sets what the configuration says about the command's effect. The command must have ended.
func (c *ChangeTracker) SetConfiguration(config Configuration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.config = config
}

// Result returns the result so far. The command must have ended, and all its commits must have been added.
func (c *ChangeTracker) Result() Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := Result{Commits: len(c.commits), Questions: []Question{}, expected: c.expected, lastClass: c.lastClass}
	if len(c.commits) == 0 {
		return r
	}
	r.TransientErrors = c.transientErrors()
	connections := c.measureConnectionWindows()
	r.Questions = append(r.Questions, c.measureRequestWindows(connections.Changed))
	if len(c.connections) > 0 {
		r.Questions = append(r.Questions, connections)
	}
	byText := func(a, b dnsQuery) int { return strings.Compare(a.String(), b.String()) }
	for _, query := range slices.SortedFunc(maps.Keys(c.names), byText) {
		if !query.ipv6 || anyAnswer(c.names[query], isAddressAnswer) {
			r.Questions = append(r.Questions, c.measureDNSWindows(query))
		}
	}
	return r
}

// oldAnswers returns each place's last answer before the command. A place that gave none gets the answer of
// another place. The map is empty if no place gave one.
func (c *ChangeTracker) oldAnswers(places map[string]*sampleSeries) map[string]answer {
	old := map[string]answer{}
	var other answer
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(places))) {
		if baseline := places[id].receivedBefore(c.started); len(baseline) > 0 {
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
