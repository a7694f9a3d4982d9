package policy

import (
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/apifile"
	"github.com/posternhq/postern/controlplane/service/apigateway/difference"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/internal/display/wording"
)

// diffAnswer is the output of policy diff.
type diffAnswer struct {
	// Result is the comparison of the policies. Its verdict also accounts for Access.
	diff.Result
	// Access lists the changes of access that the rest of the files cause.
	Access []difference.Access `json:"access,omitempty"`
	// Doubts has a sentence for each part of the files that may change access in an unknown way.
	Doubts []string `json:"doubts,omitempty"`
	// Compared says in one line what was compared. It is empty unless the verdict is equal.
	Compared string `json:"compared,omitempty"`

	policies diff.Result
}

func newDiffAnswer(policies diff.Result, subject string, rest apifile.Comparison) diffAnswer {
	a := diffAnswer{Result: policies, Access: rest.Access, Doubts: rest.Doubts, policies: policies}
	switch {
	case len(rest.Access) > 0:
		a.Verdict = diff.Different
	case a.Verdict != diff.Equal:
	case len(rest.Doubts) > 0:
		a.Verdict = diff.Unknown
		a.Reason = "the policies are equal, but the rest of the files may admit other callers. " + strings.Join(rest.Doubts, " ")
	default:
		a.Compared = "Only the policies were compared, as " + subject + "."
		if len(rest.Compared) > 0 {
			a.Compared = "The policies were compared as " + subject + ". The files also agree on " + wording.List(rest.Compared) + "."
		}
		if len(rest.Unexamined) > 0 {
			a.Compared += " The plugins or their settings differ, and were not examined: " + wording.ShortList(rest.Unexamined) + "."
		}
		if len(rest.References) > 0 {
			a.Compared += " Both files take these settings from the same place, which was not examined: " + wording.ShortList(rest.References) + "."
		}
		if len(rest.Authorizations) > 0 {
			a.Compared += " If a template adds another authorization, as SAM's DefaultAuthorizer does, name it with --authorization."
		}
	}
	return a
}

func (a diffAnswer) print(g *cli.Globals) {
	if g.Output == "json" {
		cli.JSON(g.Stdout, a)
		return
	}
	if len(a.Access) == 0 {
		cli.Fprintf(g.Stdout, "%s", cli.Lines(a.String()))
	} else {
		cli.Fprintf(g.Stdout, "%s\n\naccess apart from the policies:\n", a.Verdict)
		for _, change := range a.Access {
			cli.Fprintf(g.Stdout, "  %s: %s\n", change, wording.ShortList(change.Methods))
		}
		cli.Fprintf(g.Stdout, "\nthe policies alone: %s", cli.Lines(a.policies.String()))
	}
	if a.Verdict == diff.Different && len(a.Doubts) > 0 {
		cli.Fprintf(g.Stdout, "\n%s", cli.Lines(strings.Join(a.Doubts, "\n")+"\n"))
	}
	if a.Verdict == diff.Equal {
		cli.Fprintln(g.Stderr, a.Compared)
	}
}

// advise names the assumptions on which the examples of a failed comparison rest, each with the flag that corrects it.
// hasPrincipals is false for identity and trust policies.
func advise(g *cli.Globals, o diff.Options, r diff.Result, hasPrincipals bool) {
	examples := slices.DeleteFunc([]*diff.Witness{r.NewlyAllowed, r.NewlyDenied, r.NewlyExplicit, r.NewlySilent},
		func(w *diff.Witness) bool { return w == nil })
	// Without an example, any flag may make the comparison small enough for a proof.
	restsOn := func(assumption func(*diff.Witness) bool) bool {
		return len(examples) == 0 || slices.ContainsFunc(examples, assumption)
	}
	isOfAPI := hasPrincipals && o.Attachment.Kind != policy.EndpointPolicy
	var lines []string
	if isOfAPI && !namesResource(o) {
		lines = append(lines, "The API may have any ID, region and account. "+
			"Name yours with --under arn:aws:execute-api:REGION:ACCOUNT:ID, or a domain name by its ARN.")
	}
	if isOfAPI && o.Attachment.Kind == policy.ResourcePolicy && restsOn(mayBePublic) {
		lines = append(lines, "Requests may come from the internet. For a private API, add --kind private.")
	}
	if isOfAPI && len(o.Attachment.Authorizations) == 0 && (restsOn(needsAuthorization) || r.NewlyAllowed == nil && r.NewlyDenied == nil) {
		lines = append(lines, "The methods may have any authorization. Name theirs, as in --authorization NONE.")
	}
	now := time.Now().UTC()
	switch {
	case slices.ContainsFunc(examples, isPast(now)):
		lines = append(lines, "Requests may have any date since the year 2000. To compare at one time, add --context FILE with "+
			`{"context": {"aws:CurrentTime": "`+now.Format(time.RFC3339)+`"}}.`)
	case slices.ContainsFunc(examples, func(w *diff.Witness) bool { return len(w.Request.Context) > 0 }):
		lines = append(lines, "Condition keys may have any values, in any combination. "+
			"State the values of your requests with --context FILE.")
	}
	if len(lines) > 0 {
		cli.Fprintf(g.Stderr, "%s", cli.Lines("If no example can occur, correct an assumption:\n  "+strings.Join(lines, "\n  ")+"\n"))
	}
}

// mayBePublic reports whether an example has none of the keys that only requests through a VPC endpoint have.
func mayBePublic(w *diff.Witness) bool {
	for key, values := range w.Request.Context {
		if len(values) > 0 && ofEndpoint(policy.ConditionView{Key: strings.ToLower(key)}) {
			return false
		}
	}
	return true
}

func needsAuthorization(w *diff.Witness) bool { return w.When != "" || w.Request.Principal != "" }

// isPast returns a function that reports whether an example states a time before today.
func isPast(now time.Time) func(*diff.Witness) bool {
	return func(w *diff.Witness) bool {
		at, err := time.Parse(time.RFC3339, strings.Join(w.Request.Context[policy.KeyCurrentTime.String()], ""))
		return err == nil && now.Sub(at) > 24*time.Hour
	}
}
