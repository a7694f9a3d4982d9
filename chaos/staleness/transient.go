package staleness

import (
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
)

// TransientError is an error response that edges gave after the command had started, and that is neither their old
// answer nor their last one. No window shows such an error, because each commit can become visible at once.
type TransientError struct {
	Answer   string `json:"answer"`
	Requests int    `json:"requests"`
	// Lasted is the time from the first of these requests to the last response.
	Lasted Duration `json:"lasted_ms"`

	first, last int64
	isOutage    bool
}

func (e TransientError) String() string {
	return fmt.Sprintf("During the change, %s got the error %q within %v.", wording.Counted(e.Requests, "request"), e.Answer, e.Lasted)
}

func (a answer) isError() bool { return a.status >= http.StatusBadRequest || a.masked }

// isOutageBetween reports whether an error is a failure of the change. A refusal can be a step in granting or revoking
// access, and the measurement's own requests can cause a 429.
func (a answer) isOutageBetween(old, last answer) bool {
	if a.status >= http.StatusInternalServerError {
		return true
	}
	return a.status != http.StatusTooManyRequests && !old.isError() && !last.isError()
}

func (c *ChangeTracker) transientErrors() (all []TransientError) {
	old := c.oldAnswers(c.edges)
	byAnswer := map[string]*TransientError{}
	for id, samples := range c.edges {
		for _, s := range *samples {
			if !s.isError() || s.received < c.started || s.text == old[id].text || s.text == samples.last().text {
				continue
			}
			e := byAnswer[s.text]
			if e == nil {
				e = &TransientError{Answer: s.text, first: never}
				byAnswer[s.text] = e
			}
			e.Requests++
			e.first = min(e.first, s.sent)
			e.last = max(e.last, s.received)
			e.Lasted = Duration(fromMicroseconds(e.last - e.first))
			e.isOutage = e.isOutage || s.isOutageBetween(old[id], samples.last().answer)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(byAnswer)) {
		all = append(all, *byAnswer[text])
	}
	return all
}

func (r Result) doubtTransientErrors(result *evidence.Result) {
	for _, e := range r.TransientErrors {
		if e.isOutage {
			result.AddDoubt("failed-requests", "%v Check whether the API works after each of the command's steps.", e)
		} else {
			result.Exclude("%v That error was not judged.", e)
		}
	}
}
