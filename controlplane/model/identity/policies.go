package identity

import (
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Policy is a policy that applies to a Holder.
type Policy struct {
	// Name is the ARN of a managed policy, or the name of an inline policy,
	// preceded by group/NAME/ if the policy is a group's.
	Name     string
	Document string
}

// Policies are the policies that apply to a user or role. A root user has none.
type Policies struct {
	// Granting holds the policies of the user or role, and of the user's groups.
	// Each managed policy occurs once.
	Granting []Policy
	// Boundary is nil if there is none.
	Boundary *Policy
	// Sources lists the groups and managed policies that were looked up, whether or not they exist. These
	// Policies stay valid until one of the sources, or the user or role itself, changes.
	Sources []state.Key
}

// Policies returns the holder's policies as they are in a View.
func (h *Holder) Policies(v *state.View) Policies {
	var p Policies
	own := h.User.GetPermissions()
	if h.Role != nil {
		own = h.Role.GetPermissions()
	}
	p.grant(v, "", own)
	for _, name := range h.User.GetGroups() {
		p.Sources = append(p.Sources, NamedKey(statev1.Type_TYPE_GROUP, h.Account, name))
		g, _ := Group(v, h.Account, name)
		p.grant(v, "group/"+name+"/", g.GetPermissions())
	}
	if arn := own.GetBoundary(); arn != "" {
		// A boundary that does not exist has an empty document and allows nothing.
		p.Boundary = &Policy{arn, p.managed(v, arn)}
	}
	return p
}

func (p *Policies) grant(v *state.View, prefix string, from *statev1.Permissions) {
	for _, inline := range from.GetInline() {
		p.Granting = append(p.Granting, Policy{prefix + inline.GetName(), inline.GetDocument()})
	}
	for _, arn := range from.GetAttached() {
		if slices.ContainsFunc(p.Granting, func(q Policy) bool { return q.Name == arn }) {
			continue
		}
		if document := p.managed(v, arn); document != "" {
			p.Granting = append(p.Granting, Policy{arn, document})
		}
	}
}

// managed returns the document of a managed policy, or "" if there is no such
// policy.
func (p *Policies) managed(v *state.View, arn string) string {
	if account, _, name, ok := SplitARN(arn, "policy"); ok {
		p.Sources = append(p.Sources, NamedKey(statev1.Type_TYPE_MANAGED_POLICY, account, name))
	}
	return Document(ManagedPolicy(v, arn))
}

// ManagedPolicy returns the policy with exactly this ARN, or nil if there is none.
func ManagedPolicy(v *state.View, arn string) *statev1.ManagedPolicy {
	account, path, name, ok := SplitARN(arn, "policy")
	if !ok {
		return nil
	}
	if account == "aws" {
		return provided(arn)
	}
	m := v.Get(NamedKey(statev1.Type_TYPE_MANAGED_POLICY, account, name)).GetManagedPolicy()
	if m.GetName() != name || m.GetPath() != path {
		return nil
	}
	return m
}

// Document is the document of a policy's default version.
func Document(m *statev1.ManagedPolicy) string {
	for _, v := range m.GetVersions() {
		if v.GetNumber() == m.GetDefaultVersion() {
			return v.GetDocument()
		}
	}
	return ""
}
