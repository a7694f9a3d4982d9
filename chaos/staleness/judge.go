package staleness

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/evidence"
)

// Judge compares the result with what a measurement must observe. The bound is nil if the user gave none.
func (r Result) Judge(bound *time.Duration) evidence.Result {
	var result evidence.Result
	r.doubtTransientErrors(&result)
	changes := result.Require("The command changes an answer").Routine()
	switch {
	case r.Commits == 0:
		changes.Miss("Nothing changed: the command wrote nothing to this cluster.")
		return result
	case !r.Changed():
		changes.Miss("Nothing changed: the command wrote to the cluster, but every answer stayed the same. %s%s", r.firstDoubt(),
			"A changed policy or method takes effect only when the API is deployed. "+
				"If the change affects another request, choose that request with --path and --method. "+
				"If a cache holds the old answer, measure for longer with --for.")
		return result
	}
	r.requireNewAnswers(result.Require("Every affected edge and DNS server gives %s", r.describeNewAnswer()), bound)
	stable := result.Require("The new answer is stable").Routine()
	cause := result.Require("The command's commits are the cause").Routine()
	if len(r.PlacesInStates(Changed, Alternating, MayRevert)) > 0 {
		changes.Observe("")
		r.requireStableAnswers(stable)
		cause.Observe("")
	}
	if doubt := r.firstDoubt(); doubt != "" {
		cause.Miss("%s", strings.TrimSpace(doubt))
	}
	if bound != nil {
		r.requireWithinBound(result.Require("No old answer outlives the commit by more than %v", *bound), *bound)
	}
	r.requireNoJoinedPlaces(&result)
	r.requireNoUnlistedEdges(&result)
	r.addCoverageLimits(&result)
	return result
}

func (r Result) describeNewAnswer() string {
	if r.expected == (Expectation{}) {
		return "the new answer"
	}
	return "the new answer, " + r.expected.String()
}

// firstDoubt returns the first doubt of a question, followed by a space, or an empty string.
func (r Result) firstDoubt() string {
	for _, q := range r.Questions {
		if q.Doubt != "" {
			return q.Doubt + " "
		}
	}
	return ""
}

func (r Result) describeLongestWindow() string {
	longest := r.LongestWindow()
	switch {
	case longest.Old == 0:
		return "No request that was sent after the commit got the old answer."
	case longest.State != Changed:
		return fmt.Sprintf("The old answer outlived the commit by at least %v, at %s.", longest.Old, longest.Place)
	}
	return fmt.Sprintf("The old answer outlived the commit by %v, at %s.", longest.Old, longest.Place)
}

// requireNewAnswers requires a new answer from every place that the change affects.
func (r Result) requireNewAnswers(ends *evidence.Requirement, bound *time.Duration) {
	if bound == nil {
		ends.Observe("%s", r.describeLongestWindow())
	} else {
		ends.Observe("")
	}
	list := func(state State) string { return strings.Join(r.PlacesInStates(state), ", ") }
	for _, q := range r.Questions {
		for _, w := range q.Windows {
			switch w.State {
			case Changed, Unchanged:
			case Unexpected:
				r.failUnexpectedAnswer(ends, q, w)
			case Alternating:
				ends.Miss("Some requests to %s do not get the new answer.", list(Alternating))
			case StillOld:
				ends.Miss("The measurement is incomplete: at the end, the old answer still came from %s. `postern status` shows why.",
					list(StillOld))
			case NoResponse:
				r.missSilentPlace(ends, w.Place)
			case NeverResponded:
				ends.Miss("The result is not proven, because %s never responded. %s", list(NeverResponded), r.describeLongestWindow())
			default:
				ends.Miss("The measurement is incomplete: %s can still return to the old answer. `postern dns explain %s` shows why.",
					w.Place, q.query.name)
			}
		}
	}
}

// missSilentPlace reports a place whose samples end before a new answer. An unlisted edge has no sampler, so its
// samples can end while it still responds.
func (r Result) missSilentPlace(ends *evidence.Requirement, place string) {
	isUnlisted := func(id string) bool { return slices.Contains(r.unlisted, id) }
	if isUnlisted(place) {
		ends.Miss("The measurement is incomplete: %s was sampled only by chance, and no sample shows a new answer.", place)
		return
	}
	silent := slices.DeleteFunc(r.PlacesInStates(NoResponse), isUnlisted)
	ends.Miss("The measurement is incomplete: %s stopped responding before giving a new answer.",
		strings.Join(silent, ", "))
}

func (r Result) failUnexpectedAnswer(ends *evidence.Requirement, q Question, w Window) {
	switch {
	case q.Text == connectionsText:
		ends.Fail("The network's rules still allow connections to %s.", w.Place)
	case r.expected.describesResponse():
		ends.Fail("%s has all of the command's commits, but responds with %s instead of %v. "+
			"A changed policy or method takes effect only when the API is deployed. "+
			"If an authorizer's cache holds the old answer, measure for longer with --for.", w.Place, w.After, r.expected)
	default:
		ends.Miss("The edges give different new answers: %s responds with %s.", w.Place, w.After)
	}
}

// requireStableAnswers requires a run of new answers that is long enough.
func (r Result) requireStableAnswers(stable *evidence.Requirement) {
	stable.Observe("")
	for _, q := range r.Questions {
		canary := ""
		if q.canaryPercent > 0 {
			canary = fmt.Sprintf(" The stage's canary gets %g%% of the requests.", q.canaryPercent)
		}
		for _, w := range q.Windows {
			switch {
			case w.State != Alternating:
			case w.returnsToOld:
				stable.Fail("%s has all of the command's commits, but keeps returning to the old answer.%s", w.Place, canary)
			default:
				stable.Miss("%s alternates between several answers. A rate limit can cause this, which a longer --interval avoids.%s",
					w.Place, canary)
			}
		}
		switch s := q.Stability; {
		case s == nil || s.stable():
		case len(r.PlacesInStates(StillOld, NoResponse, Unexpected)) > 0:
			// Another requirement names the cause, and a longer measurement may not help.
			stable.Miss("There is no run of new answers.")
		default:
			stable.Miss("The measurement ended after %d of the %d consecutive new answers that it needs. Raise --timeout.%s",
				s.Confirmations, s.Needed, canary)
		}
	}
}

// requireWithinBound requires samples that enclose the end of each window within the bound.
func (r Result) requireWithinBound(within *evidence.Requirement, bound time.Duration) {
	if r.exceedsBound(&bound) {
		within.Fail("%s That exceeds --max %v.", r.describeLongestWindow(), bound)
		return
	}
	within.Observe("%s That is within --max %v.", r.describeLongestWindow(), bound)
	for _, q := range r.Questions {
		if q.Changed && time.Duration(q.Resolution) > bound {
			within.Miss("The bound is not proven, because the samples were %v apart, which is more than --max %v. Lower --interval.",
				q.Resolution, bound)
		}
		for _, w := range q.Windows {
			switch {
			case w.State != Changed && w.State != Unchanged:
				within.Miss("The bound is not proven for %s.", w.Place)
			case time.Duration(w.NewAfter) > bound:
				within.Miss("The bound is not proven, because there is no response from %s between %v and %v after the commit. "+
					"A shorter --interval narrows that gap.",
					w.Place, w.Old, w.NewAfter)
			}
		}
	}
}

// addCoverageLimits lists what even a complete measurement says nothing about.
func (r Result) addCoverageLimits(result *evidence.Result) {
	request := r.Questions[0]
	result.AddLimit("Other requests than %s, other callers, and response streams that are already open.", request.Text)
	result.AddLimit("An old answer that returns after the measurement, which --for prolongs.")
	if request.delayed {
		result.Exclude("Another cause of the new answer, such as a token that has expired. " +
			"The answer did not change with the commit, but later.")
	}
	for _, q := range r.Questions {
		if s := q.Stability; s != nil && s.stable() {
			result.AddLimit("An old answer to less than %.2g%% of %s.", 100*s.detectableShare(), q.describeSamples())
		}
		if q.Text == connectionsText && q.Changed && !request.Changed {
			result.Exclude("Connections that were already open, which a security group does not close.")
		}
	}
	if r.expected == (Expectation{}) {
		result.Exclude("Whether the new answer is the intended one. Name the intended answer with --expect.")
	}
}

// describeSamples names the samples of a question that is no DNS name.
func (q Question) describeSamples() string {
	if q.Text == connectionsText {
		return "the new connections"
	}
	return "the requests"
}
