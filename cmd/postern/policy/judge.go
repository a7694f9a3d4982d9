package policy

import (
	"strings"

	"github.com/posternhq/postern/chaos/policybench"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/apifile"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/jsonlines"
	"github.com/posternhq/postern/internal/display/wording"
)

// judge holds the policies of `policy eval`.
type judge struct {
	main *policy.Program
	// combined is nil if there is only the main policy.
	combined  *policybench.Combined
	documents []*policy.Document
	// placeholders lists the placeholders that the policies still contain.
	placeholders []string
}

func (c *evalCmd) loadJudge(in *inputs) (j judge, err error) {
	if j.main, j.placeholders, err = c.load(in, c.Policy); err != nil {
		return j, err
	}
	doc := j.main.Document()
	j.documents = []*policy.Document{doc}
	if !c.combines() {
		return j, nil
	}
	main, err := policybench.NewPolicy(c.Policy, doc, c.of(doc))
	if err != nil {
		return j, err
	}
	if err := c.checkMain(c.Policy, main, c.kindFlag); err != nil {
		return j, err
	}
	endpoint, identities, err := c.loadOthers(in)
	if err != nil {
		return j, err
	}
	for _, other := range append(identities, endpoint) {
		if other != nil {
			j.documents = append(j.documents, other.Document())
			j.placeholders = append(j.placeholders, apifile.PlaceholdersIn(other.Document().Text())...)
		}
	}
	j.combined, err = policybench.Combine(main, endpoint, identities)
	return j, err
}

// ruling is the decision of all policies on a request.
type ruling struct {
	policy.Decision
	// source is the kind of policy that has decided, or "" if there is only one policy.
	source string
	// sid is known only for a statement of the main policy.
	sid string
}

// complete takes the other policies into account, given the main policy's decision.
func (j judge) complete(q *policy.Query, d policy.Decision) ruling {
	r := ruling{Decision: d}
	isOfMain := true
	if j.combined != nil {
		// The request is valid, because the main policy has decided it.
		outcome, _ := j.combined.Decide(q)
		r = ruling{Decision: policy.Decision{Effect: outcome.Effect, Statement: outcome.Statement}, source: outcome.Source.String()}
		isOfMain = outcome.Source == policy.SourceResource
	}
	if isOfMain && r.Statement >= 0 {
		r.sid = j.main.Document().Sid(r.Statement)
	}
	return r
}

// describe returns the line of output for the request at a position.
func (r ruling) describe(g *cli.Globals, position int, q *policy.Query, warnings []string) string {
	if g.Output == "json" {
		answer := evalJSON{Request: position, Name: q.Name, Decision: jsonlines.Word(r.Effect), Policy: r.source, Delegated: r.Delegated}
		answer.Expect = q.Expect
		answer.Unexpected = !q.Expect.Accepts(r.Effect)
		answer.Warnings = warnings
		if r.Statement >= 0 {
			answer.Statement, answer.Sid = &r.Statement, r.sid
		}
		var b strings.Builder
		cli.JSON(&b, answer)
		return strings.TrimSuffix(b.String(), "\n")
	}
	text := jsonlines.Word(r.Effect)
	if q.Name != "" {
		text = q.Name + ": " + text
	}
	if r.Statement >= 0 {
		text += " by " + wording.Statement(r.Statement, r.sid)
	} else {
		text += ": no statement applies"
	}
	if r.source != "" {
		text += " in the " + r.source
	}
	if r.Delegated {
		text += ", which names the caller's account: the caller's own policies must also allow the call"
	}
	return cli.Quoted(text)
}
