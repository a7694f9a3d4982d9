package access

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/wildcard"
)

// role is the role of a function or an instance.
type role struct {
	arn, name string
	// statements holds the statements of the role's policies and of its boundary that may apply to calls of APIs.
	statements []roleStatement
}

type roleStatement struct {
	// elements is the statement as decoded from JSON.
	elements  any
	resources []string
	denies    bool
}

// readRole returns nil if arn is empty.
func (s *Survey) readRole(arn string) *role {
	if arn == "" {
		return nil
	}
	account, _, name, _ := identity.SplitARN(identity.GlobalARN(arn), "role")
	stored, _ := identity.Role(s.View, account, name)
	policies := (&identity.Holder{Account: account, Role: stored}).Policies(s.View)
	r := &role{arn: arn, name: name}
	for _, p := range policies.Granting {
		r.addStatements(p.Document)
	}
	if policies.Boundary != nil {
		r.addStatements(policies.Boundary.Document)
	}
	return r
}

func (r *role) addStatements(text string) {
	document, err := policy.Parse([]byte(text))
	if err != nil {
		// IAM stores only valid policies, so this is a boundary that has been deleted.
		return
	}
	isInvoke := func(action string) bool {
		return wildcard.Match(strings.ToLower(action), strings.ToLower(policy.DefaultAction))
	}
	for i, elements := range decodeStatements(text) {
		if s := document.View(i); slices.ContainsFunc(s.Action.Values, isInvoke) != s.Action.Negated {
			r.statements = append(r.statements, roleStatement{elements, s.Resource.Values, s.Effect != policy.Allow})
		}
	}
}

// resources returns the resources that the role's statements name, in lower case. The role may be nil.
func (r *role) resources() string {
	if r == nil {
		return ""
	}
	var all []string
	for _, statement := range r.statements {
		all = append(all, statement.resources...)
	}
	return strings.ToLower(strings.Join(all, " "))
}

// decodeStatements returns the statements of a policy as generic JSON values.
func decodeStatements(text string) []any {
	var document struct{ Statement any }
	if json.Unmarshal([]byte(text), &document) != nil {
		return nil
	}
	if statements, isList := document.Statement.([]any); isList {
		return statements
	}
	return []any{document.Statement}
}

// methodsOpenToRoles returns the methods in which a role's policies can tell paths apart: those that require a signature,
// and have path parameters.
func (s *Stage) methodsOpenToRoles() (methods []DeployedMethod) {
	for _, d := range s.Deployments {
		for _, m := range d.Methods {
			if m.requiresSignature() && strings.Contains(m.Path, "{") {
				methods = append(methods, m)
			}
		}
	}
	return methods
}

// examplesFor returns a request for each resource that a role's policies name, and one that they do not allow.
func (o *openings) examplesFor(r *role) []Request {
	methods := o.stage.methodsOpenToRoles()
	if r == nil || len(methods) == 0 {
		return nil
	}
	if examples, isKnown := o.roleExamples[r.arn]; isKnown {
		return examples
	}
	s := &policySearch{stageARN: o.stage.arn}
	var allowed []string
	for _, statement := range r.statements {
		for _, resource := range statement.resources {
			s.search(documentOf(s.statement("Allow", []string{resource})), methods, true)
		}
		if !statement.denies {
			allowed = append(allowed, statement.resources...)
		}
	}
	if len(allowed) > 0 {
		s.searchRefused(documentOf(s.statement("Allow", allowed)), methods)
	}
	o.roleExamples[r.arn] = s.examples
	return s.examples
}
