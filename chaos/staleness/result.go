package staleness

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/internal/requestclass"
)

// Duration is a time span. JSON shows it in milliseconds.
type Duration time.Duration

// MarshalJSON implements json.Marshaler.
func (d Duration) MarshalJSON() ([]byte, error) {
	return json.Marshal(calls.Milliseconds(time.Duration(d)))
}

// String rounds the duration to about three significant digits.
func (d Duration) String() string {
	unit := time.Millisecond
	switch t := time.Duration(d); {
	case t >= time.Minute:
		unit = time.Second
	case t >= time.Second:
		unit = 10 * time.Millisecond
	case t < time.Millisecond:
		unit = time.Microsecond
	}
	return time.Duration(d).Round(unit).String()
}

// OrUnder formats a sampled time. Samples cannot show that a time is 0, but only that it is below their resolution.
func (d Duration) OrUnder(resolution Duration) string {
	if d == 0 && resolution > 0 {
		return "under " + resolution.String()
	}
	return d.String()
}

// Result is the effect of one command on an API.
type Result struct {
	// Commits is the number of writes that were committed while the command ran.
	Commits         int              `json:"commits"`
	Questions       []Question       `json:"questions"`
	TransientErrors []TransientError `json:"transient_errors,omitempty"`

	expected Expectation
	// lastClass is the class of the last response.
	lastClass requestclass.Class
	// clientResolvers lists the places at which the measured client resolves names.
	clientResolvers []string
	// joined lists the places that registered too late to be sampled.
	joined []string
	// unlisted lists the edges that responded although the cluster did not list them at the start.
	unlisted []string
	// afterRestore is true if the cluster listed the placeholder of a restore at the start.
	afterRestore bool
}

// Question is a request to the edges, an attempt to open a new connection, or a DNS name.
type Question struct {
	// Text is the request, such as "GET /prod/pets", or the name.
	Text string `json:"question"`
	// DNS is true for a name. Its times are on the DNS clock, which runs DNSSpeed times as fast as real time.
	DNS      bool    `json:"dns"`
	DNSSpeed float64 `json:"dns_speed,omitempty"`
	// Before is the first place's answer before the command. For a name, a place that had addresses takes precedence.
	Before string `json:"before"`
	// Changed is true if the command changed the answer, or if that cannot be ruled out yet.
	Changed bool `json:"changed"`
	// Version and Operation identify the commit from which the times are counted.
	Version   uint64 `json:"version,omitempty"`
	Operation string `json:"operation,omitempty"`
	// Resolution is the time between two samples at one place.
	Resolution Duration `json:"resolution_ms"`
	Windows    []Window `json:"places,omitempty"`
	// Stability is nil for a DNS name, because the DNS servers report whether an old answer can return.
	Stability *Stability `json:"stability,omitempty"`
	query     dnsQuery
	// exists is true if some DNS server has known the name at some time.
	exists bool
	// Doubt says why the command may not be the cause of what was observed, or is empty.
	Doubt string `json:"doubt,omitempty"`

	canaryPercent float64
	// delayed is true if the edges gave the new answer only some time after they had the commits.
	delayed bool
}

// Window describes how long one edge, name server or resolver kept giving the old answer.
type Window struct {
	Place string `json:"place"`
	State State  `json:"state"`
	// Before is the answer before the command, and After is the latest answer.
	Before string `json:"before"`
	After  string `json:"after"`
	// Old is the time from the commit until the last request that got the old answer, or 0 if none did.
	Old Duration `json:"stale_ms"`
	// OldAnswers counts the requests that were sent after the commit and got the old answer.
	OldAnswers int `json:"stale_answers"`
	// NewAfter is the time from the commit until the first new answer arrived. It is set only if State is
	// Changed.
	NewAfter Duration `json:"fresh_ms"`

	// returnsToOld is true if the old answer is among the answers of an Alternating place.
	returnsToOld bool
}

// State says whether a place has stopped giving the old answer.
type State string

// These are the states of a place.
const (
	Changed State = "changed"
	// Unchanged means that the change does not affect the place's answer.
	Unchanged State = "unchanged"
	StillOld  State = "still old"
	// NoResponse means that the place stopped responding before it gave a new answer.
	NoResponse     State = "no response"
	NeverResponded State = "never responded"
	// Unexpected means that the place has the whole change, but does not give the new answer.
	Unexpected State = "unexpected"
	// Alternating means that the place has the whole change, but gives the new answer only to some requests.
	Alternating State = "alternating"
	// MayRevert means that a DNS server gives the new answer, but can still return to the old one.
	MayRevert State = "may revert"
)

// Changed reports whether the command changed any answer.
func (r Result) Changed() bool {
	return slices.ContainsFunc(r.Questions, func(q Question) bool { return q.Changed })
}

// EndsInSuccess reports whether the last request of the measurement has succeeded.
func (r Result) EndsInSuccess() bool { return !r.lastClass.IsError() }

// PlacesInStates returns the sorted ids of the places that are in one of the given states for some question.
func (r Result) PlacesInStates(states ...State) []string {
	var places []string
	for _, q := range r.Questions {
		for _, w := range q.Windows {
			if slices.Contains(states, w.State) {
				places = append(places, w.Place)
			}
		}
	}
	slices.Sort(places)
	return slices.Compact(places)
}

// PlacesAwaitingNewAnswer returns the places whose new answer is still missing. It omits the places that never responded,
// because there is no reason to expect a response from them.
func (r Result) PlacesAwaitingNewAnswer() []string {
	return r.PlacesInStates(StillOld, NoResponse, MayRevert)
}

// needsMoreSamples reports whether a new answer needs more samples to count as stable.
func (r Result) needsMoreSamples() bool {
	return slices.ContainsFunc(r.Questions, func(q Question) bool { return q.Stability != nil && !q.Stability.stable() })
}

// exceedsBound reports whether an old answer has lasted for longer than a bound. The bound is nil if there is none.
func (r Result) exceedsBound(bound *time.Duration) bool {
	return bound != nil && time.Duration(r.LongestWindow().Old) > *bound
}

// LongestWindow returns the longest window.
func (r Result) LongestWindow() (longest Window) {
	for _, q := range r.Questions {
		for _, w := range q.Windows {
			if w.Old > longest.Old {
				longest = w
			}
		}
	}
	return longest
}
