package finding

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/internal/display/progress"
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
	return nil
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
