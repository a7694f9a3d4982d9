package finding

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// unjudgedCallers finds the first caller whose results are incomplete.
func unjudgedCallers(r *review) []problem {
	if unasked := r.result.UnaskedEdges(); len(unasked) > 0 {
		return r.silentEdges(r.result.String(), unasked...)
	}
	for _, c := range r.stage.GetCallers() {
		for _, m := range c.GetMethods() {
			if !access.Verdict(m.GetVerdict()).IsJudged() {
				cause := fmt.Sprintf("%s from %s could not be followed to its end: %s.",
					m.GetMethods()[0], c.GetCaller(), strings.TrimSuffix(m.GetDetail(), "."))
				return []problem{{subject: r.result.String(), cause: cause, command: m.GetCommand()}}
			}
		}
	}
	// An unknown value can also lie behind the API, or on the way of a name that no caller depends on.
	for _, a := range slices.Concat(r.result.Attempts(), r.result.AttemptsByName()) {
		for _, p := range a.Paths {
			i := slices.IndexFunc(p.GetHops(), func(h *adminv1.Hop) bool { return h.GetReason() == hopv1.Reason_REASON_UNKNOWN_VALUE })
			if i >= 0 && (p.GetReached() || p.Enters) {
				cause := fmt.Sprintf("%s from %s could not be judged: %s.", a.Request.Key(), describeClient(a.Client), p.GetHops()[i].GetDetail())
				return []problem{r.shownBy(a, cause)}
			}
		}
	}
	return nil
}

// standInsOnTheWay finds the resources that the cluster lacks, and that refer to a part of the way to the stage.
func standInsOnTheWay(r *review) (found []problem) {
	for _, s := range r.result.StandInsOnTheWay() {
		cause := fmt.Sprintf("%s, which Postern cannot model, refers to %s.", s.Name, s.Part)
		found = append(found, problem{subject: s.Subject, cause: cause})
	}
	return found
}

// formerStages finds an API without a stage that a silent edge may still serve.
func formerStages(c *check, a *access.API) []problem { return c.silentEdges(a.Label) }

func (c *check) silentEdges(subject string, more ...string) []problem {
	edges := distinct.Append(slices.Clone(c.SilentEdges), more...)
	if len(edges) == 0 {
		return nil
	}
	return []problem{{
		subject: subject,
		cause:   "These edges may serve an older version: " + progress.Names(edges, 3) + ".",
		fix:     "Start the edges, or remove them.",
		command: "postern status",
	}}
}
