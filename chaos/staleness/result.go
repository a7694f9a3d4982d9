package staleness

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/calls"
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

// Result is the effect of one command on an API.
type Result struct {
	// Commits is the number of writes that were committed while the command ran.
	Commits   int        `json:"commits"`
	Questions []Question `json:"questions"`
}

// Question is a request to the edges, or a DNS name.
type Question struct {
	// Text is the request, such as "GET /prod/pets", or the name.
	Text string `json:"question"`
	// DNS is true for a name. Its times are on the DNS clock, which runs DNSSpeed times as fast as real time.
	DNS      bool    `json:"dns"`
	DNSSpeed float64 `json:"dns_speed,omitempty"`
	// Before is the first place's answer before the command.
	Before string `json:"before"`
	// Changed is true if the command changed the answer, or if that cannot be ruled out yet.
	Changed bool `json:"changed"`
	// Version and Operation identify the commit from which the times are counted.
	Version   uint64 `json:"version,omitempty"`
	Operation string `json:"operation,omitempty"`
	// Resolution is the time between two samples at one place.
	Resolution Duration `json:"resolution_ms"`
	Windows    []Window `json:"places,omitempty"`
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
)

// Changed reports whether the command changed any answer.
func (r Result) Changed() bool {
	return slices.ContainsFunc(r.Questions, func(q Question) bool { return q.Changed })
}

// Places returns the sorted ids of the places that are in one of the given states for some question.
func (r Result) Places(states ...State) []string {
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

// Waiting returns the places whose new answer is still missing. It omits the places that never responded,
// because there is no reason to expect a response from them.
func (r Result) Waiting() []string { return r.Places(StillOld, NoResponse) }

// Longest returns the longest window.
func (r Result) Longest() (longest Window) {
	for _, q := range r.Questions {
		for _, w := range q.Windows {
			if w.Old > longest.Old {
				longest = w
			}
		}
	}
	return longest
}

// Verdict is the conclusion of a measurement.
type Verdict struct {
	// ExitCode is 0 if the measurement is complete and within its bound, 1 if an old answer lasted too long,
	// and 2 if the measurement proves neither.
	ExitCode int    `json:"exit_code"`
	Summary  string `json:"summary"`
}

// Judge compares the result with a bound. The bound is nil if the user gave none.
func (r Result) Judge(bound *time.Duration) Verdict {
	longest := r.Longest()
	lasted := fmt.Sprintf("The old answer outlived the commit by %v, at %s.", longest.Old, longest.Place)
	if longest.Old == 0 {
		lasted = "No request that was sent after the commit got the old answer."
	}
	list := func(states ...State) string { return strings.Join(r.Places(states...), ", ") }
	switch {
	case r.Commits == 0:
		return Verdict{2, "Nothing changed: the command wrote nothing to this cluster."}
	case !r.Changed():
		return Verdict{2, "Nothing changed: the command wrote to the cluster, but every answer stayed the same. " +
			"A changed policy or method takes effect only when the API is deployed. " +
			"If the change affects another request, choose that request with --path and --method. " +
			"If a cache holds the old answer, measure for longer with --for."}
	case bound != nil && time.Duration(longest.Old) > *bound:
		if longest.State != Changed {
			lasted = fmt.Sprintf("The old answer outlived the commit by at least %v, at %s.", longest.Old, longest.Place)
		}
		return Verdict{1, fmt.Sprintf("%s That exceeds --max %v.", lasted, *bound)}
	case list(StillOld) != "":
		return Verdict{2, fmt.Sprintf("The measurement is incomplete: at the end, the old answer still came from %s. "+
			"`postern status` shows why.", list(StillOld))}
	case list(NoResponse) != "":
		return Verdict{2, fmt.Sprintf("The measurement is incomplete: %s stopped responding before giving a new answer.", list(NoResponse))}
	case list(NeverResponded) != "" && bound != nil:
		return Verdict{2, fmt.Sprintf("The bound is not proven, because %s never responded. %s", list(NeverResponded), lasted)}
	case list(NeverResponded) != "":
		return Verdict{0, fmt.Sprintf("%s This does not cover %s, which never responded.", lasted, list(NeverResponded))}
	case bound == nil:
		return Verdict{0, lasted}
	}
	for _, q := range r.Questions {
		if q.Changed && time.Duration(q.Resolution) > *bound {
			return Verdict{2, fmt.Sprintf("The bound is not proven, because the samples were %v apart, which is more than --max %v. "+
				"Lower --interval.", q.Resolution, *bound)}
		}
		for _, w := range q.Windows {
			if time.Duration(w.NewAfter-q.Resolution) > *bound {
				return Verdict{2, fmt.Sprintf(
					"The bound is not proven, because there is no response from %s between %v and %v after the commit.",
					w.Place, w.Old, w.NewAfter)}
			}
		}
	}
	return Verdict{0, fmt.Sprintf("%s That is within --max %v.", lasted, *bound)}
}
