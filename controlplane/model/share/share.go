// Package share determines which accounts may use a resource because its owner has shared it through AWS
// Resource Access Manager (RAM). It is pure: the result depends only on a View.
package share

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/organization"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the states of an invitation.
const (
	Pending  = "PENDING"
	Accepted = "ACCEPTED"
	Rejected = "REJECTED"
)

// Granted reports whether a share gives an account the use of another account's resource. key is the key of
// the resource's record, and arn is the resource's ARN.
func Granted(v *state.View, key *statev1.Key, arn, account string) bool {
	return slices.ContainsFunc(Containing(v, key, arn), func(s *statev1.ResourceShare) bool { return Reaches(v, s, account) })
}

// Containing returns the shares that contain a resource. key is the key of the resource's record.
func Containing(v *state.View, key *statev1.Key, arn string) []*statev1.ResourceShare {
	var all []*statev1.ResourceShare
	for r := range v.List(statev1.Type_TYPE_RESOURCE_SHARE, key.GetAccount(), key.GetRegion(), "") {
		s := r.GetResourceShare()
		if slices.ContainsFunc(s.GetResources(), func(shared *statev1.SharedResource) bool { return shared.GetArn() == arn }) {
			all = append(all, s)
		}
	}
	return all
}

// Reaches reports whether an account, other than the owner, may use the resources of a share.
func Reaches(v *state.View, s *statev1.ResourceShare, account string) bool {
	return slices.ContainsFunc(s.GetPrincipals(), func(p *statev1.SharePrincipal) bool { return Covers(v, s, p, account) })
}

// Covers reports whether one principal of a share gives an account the use of the share's resources. An
// invited account must have accepted its invitation. Every other principal is effective only while the account
// is in the owner's organization.
func Covers(v *state.View, s *statev1.ResourceShare, p *statev1.SharePrincipal, account string) bool {
	owner := s.GetShare().GetOwningAccountId()
	if account == owner {
		return false
	}
	if invitation := p.GetInvitation(); invitation != nil {
		return p.GetPrincipal() == account && invitation.GetStatus() == Accepted
	}
	members := organization.Members(v.Settings().GetOrganizations())
	if !members.Together(owner, account) {
		return false
	}
	// The ARN of an organization or of an organizational unit ends with its ID.
	id := p.GetPrincipal()[strings.LastIndex(p.GetPrincipal(), "/")+1:]
	path := members.Of(account)
	return id == account || id == path.ID() || path.InUnit(id)
}

// ResolverRule returns a Resolver rule that an account owns or has through a share, or nil if there is none.
func ResolverRule(v *state.View, account, region, id string) *statev1.Record {
	r := v.Find(statev1.Type_TYPE_RESOLVER_RULE, region, id)
	if r == nil || r.GetKey().GetAccount() != account && !Granted(v, r.GetKey(), r.GetResolverRule().GetRule().GetArn(), account) {
		return nil
	}
	return r
}
