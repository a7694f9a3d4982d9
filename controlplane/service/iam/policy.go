package iam

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// maxPolicies is the limit per account.
	maxPolicies       = 1500
	maxPolicyVersions = 5
)

// visiblePolicy returns a policy that an account may attach and read: one of its
// own, or an AWS managed policy. It returns nil if there is none.
func visiblePolicy(v *state.View, account, arn string) *statev1.ManagedPolicy {
	if owner, _, _, _ := identity.SplitARN(arn, "policy"); owner != account && owner != "aws" {
		return nil
	}
	return identity.ManagedPolicy(v, arn)
}

// ownPolicy returns the record of one of the account's own policies.
func ownPolicy(v *state.View, c service.Caller, arn string) (*statev1.Record, error) {
	owner, _, name, _ := identity.SplitARN(arn, "policy")
	if owner == "aws" && identity.ManagedPolicy(v, arn) != nil {
		return nil, apierr.New(apierr.KindAccessDenied, "AccessDenied",
			"Policy is outside your own account: %s is the same for everyone and can't be changed", arn)
	}
	if visiblePolicy(v, c.Account, arn) == nil {
		return nil, noSuchEntity("Policy %s was not found.", arn)
	}
	return v.Get(identity.NamedKey(statev1.Type_TYPE_MANAGED_POLICY, c.Account, name)), nil
}

// checkManaged returns an error if a document can't be a version of a managed
// policy, and otherwise warnings about its unusual parts.
func checkManaged(document string) (warnings []string, err error) {
	size, warnings, err := checkDocument(document)
	if err == nil && size > policy.MaxIdentityPolicy {
		return nil, limitExceeded("Cannot exceed quota for PolicySize: %d", policy.MaxIdentityPolicy)
	}
	return warnings, err
}

func (s *server) CreatePolicy(ctx context.Context, req *iamv1.CreatePolicyRequest) (*iamv1.CreatePolicyResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*iamv1.CreatePolicyResponse], error) {
		warnings, err := checkManaged(req.GetPolicyDocument())
		if err != nil {
			return nil, err
		}
		tags, err := setTags(nil, req.GetTags())
		if err != nil {
			return nil, err
		}
		account, now := c.Account, s.cfg.Now().Unix()
		m := &statev1.ManagedPolicy{
			Name: req.GetPolicyName(), Path: cmp.Or(req.GetPath(), "/"), Id: uniqueID(s.cfg, "ANPA"), CreatedAt: now, UpdatedAt: now,
			Description: req.GetDescription(), Tags: tags, DefaultVersion: 1, LastVersion: 1,
			Versions: []*statev1.PolicyVersion{{Number: 1, Document: req.GetPolicyDocument(), CreatedAt: now}},
		}
		r := state.NewRecord(identity.NamedKey(statev1.Type_TYPE_MANAGED_POLICY, account, m.GetName()), m)
		txn, err := addition(v, r, entityExists("A policy called %s already exists. Duplicate names are not allowed.",
			m.GetName()), maxPolicies, "PoliciesPerAccount")
		if err != nil {
			return nil, err
		}
		return service.NewDecision(txn, &iamv1.CreatePolicyResponse{Policy: shownPolicy(account, m)}, warnings...), nil
	})
}

func versionID(number int32) string { return fmt.Sprintf("v%d", number) }

func shownPolicy(account string, m *statev1.ManagedPolicy) *iamv1.Policy {
	p := &iamv1.Policy{
		PolicyName:                    new(m.GetName()),
		PolicyId:                      new(m.GetId()),
		Arn:                           new(identity.PolicyARN(account, m.GetPath(), m.GetName())),
		Path:                          new(m.GetPath()),
		DefaultVersionId:              new(versionID(m.GetDefaultVersion())),
		AttachmentCount:               new(int32(m.GetAttachments())),
		PermissionsBoundaryUsageCount: new(int32(m.GetBoundaries())),
		IsAttachable:                  new(true),
		CreateDate:                    date(m.GetCreatedAt()),
		UpdateDate:                    date(m.GetUpdatedAt()),
		Tags:                          shownTags(m.GetTags()),
	}
	if m.GetDescription() != "" {
		p.Description = new(m.GetDescription())
	}
	return p
}

// policyOwner returns the account part of a policy's ARN.
func policyOwner(arn string) string {
	owner, _, _, _ := identity.SplitARN(arn, "policy")
	return owner
}

func (s *server) readPolicy(ctx context.Context, arn string) (*state.View, *statev1.ManagedPolicy, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, nil, err
	}
	m := visiblePolicy(v, service.CallerOf(ctx).Account, arn)
	if m == nil {
		return nil, nil, noSuchEntity("Policy %s was not found.", arn)
	}
	return v, m, nil
}

func (s *server) GetPolicy(ctx context.Context, req *iamv1.GetPolicyRequest) (*iamv1.GetPolicyResponse, error) {
	v, m, err := s.readPolicy(ctx, req.GetPolicyArn())
	if err != nil {
		return nil, err
	}
	return &iamv1.GetPolicyResponse{Policy: counted(usesIn(v, service.CallerOf(ctx).Account), req.GetPolicyArn(), m)}, nil
}

// uses counts the entities that a policy is attached to, and the entities that use it as their permissions
// boundary.
type uses struct{ attached, limits int32 }

// usesIn counts an account's uses of each AWS managed policy. The account's own policies store their counts
// in their records.
func usesIn(v *state.View, account string) map[string]uses {
	all := map[string]uses{}
	add := func(arn string, attached, limits int32) {
		if policyOwner(arn) == "aws" {
			u := all[arn]
			all[arn] = uses{u.attached + attached, u.limits + limits}
		}
	}
	for _, k := range kinds {
		for r := range v.List(k.table, account, "", "") {
			p := cmp.Or(r.GetUser().GetPermissions(), r.GetRole().GetPermissions(), r.GetGroup().GetPermissions())
			for _, arn := range p.GetAttached() {
				add(arn, 1, 0)
			}
			add(p.GetBoundary(), 0, 1)
		}
	}
	return all
}

// counted returns a policy with its usage counts.
func counted(used map[string]uses, arn string, m *statev1.ManagedPolicy) *iamv1.Policy {
	p := shownPolicy(policyOwner(arn), m)
	if policyOwner(arn) == "aws" {
		p.AttachmentCount, p.PermissionsBoundaryUsageCount = new(used[arn].attached), new(used[arn].limits)
	}
	return p
}

func (s *server) ListPolicies(ctx context.Context, req *iamv1.ListPoliciesRequest) (*iamv1.ListPoliciesResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	account := service.CallerOf(ctx).Account
	used := usesIn(v, account)
	var all []*iamv1.Policy
	add := func(owner string, m *statev1.ManagedPolicy) {
		p := counted(used, identity.PolicyARN(owner, m.GetPath(), m.GetName()), m)
		usage := p.GetAttachmentCount() + p.GetPermissionsBoundaryUsageCount()
		switch req.GetPolicyUsageFilter() {
		case "PermissionsPolicy":
			usage = p.GetAttachmentCount()
		case "PermissionsBoundary":
			usage = p.GetPermissionsBoundaryUsageCount()
		}
		if !strings.HasPrefix(m.GetPath(), req.GetPathPrefix()) || usage == 0 && (req.GetOnlyAttached() || req.PolicyUsageFilter != nil) {
			return
		}
		// As on AWS, only GetPolicy returns the tags and the description.
		p.Tags, p.Description = nil, nil
		all = append(all, p)
	}
	if req.GetScope() != "AWS" {
		for r := range v.List(statev1.Type_TYPE_MANAGED_POLICY, account, "", "") {
			add(account, r.GetManagedPolicy())
		}
	}
	if req.GetScope() != "Local" {
		for _, m := range identity.Provided() {
			add("aws", m)
		}
	}
	part, truncated, next := pageAfter(all, (*iamv1.Policy).GetArn, req.Marker, req.MaxItems)
	return &iamv1.ListPoliciesResponse{Policies: part, IsTruncated: truncated, Marker: next}, nil
}

func (s *server) DeletePolicy(ctx context.Context, req *iamv1.DeletePolicyRequest) (*iamv1.EmptyResponse, error) {
	return service.Change(ctx, s.cfg, req, service.WithRecord(ownPolicy, req.GetPolicyArn(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*service.Decision[*iamv1.EmptyResponse], error) {
		switch m := r.GetManagedPolicy(); {
		case m.GetAttachments() > 0 || m.GetBoundaries() > 0:
			return nil, deleteConflict("Cannot delete a policy attached to entities.")
		case len(m.GetVersions()) > 1:
			return nil, deleteConflict(
				"This policy has more than one version. Before you delete a policy, you must delete the policy's versions. The default version is deleted with the policy.")
		}
		return service.NewDecision(service.DeleteTxn(r), &iamv1.EmptyResponse{}), nil
	}))
}

func (s *server) TagPolicy(ctx context.Context, req *iamv1.TagPolicyRequest) (*iamv1.EmptyResponse, error) {
	return s.tag(ctx, req, ownPolicy, req.GetPolicyArn(), req.GetTags())
}

func (s *server) UntagPolicy(ctx context.Context, req *iamv1.UntagPolicyRequest) (*iamv1.EmptyResponse, error) {
	return s.untag(ctx, req, ownPolicy, req.GetPolicyArn(), req.GetTagKeys())
}

func (s *server) ListPolicyTags(ctx context.Context, req *iamv1.ListPolicyTagsRequest) (*iamv1.ListPolicyTagsResponse, error) {
	_, m, err := s.readPolicy(ctx, req.GetPolicyArn())
	if err != nil {
		return nil, err
	}
	part, truncated, next := pageAfter(shownTags(m.GetTags()), (*iamv1.Tag).GetKey, req.Marker, req.MaxItems)
	return &iamv1.ListPolicyTagsResponse{Tags: part, IsTruncated: truncated, Marker: next}, nil
}
