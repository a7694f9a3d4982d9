package iam

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// inlineIndex searches the sorted inline policies of a user, role or group for a name. It returns the
// policy's index, or the index at which to insert it, and whether it was found.

func inlineIndex(e *entity, name string) (int, bool) {
	return slices.BinarySearchFunc(e.permissions().GetInline(), name, func(p *statev1.InlinePolicy, name string) int {
		return cmp.Compare(p.GetName(), name)
	})
}

func (e *entity) missingInline(name string) error {
	return noSuchEntity("The %s policy with name %s cannot be found.", e.kind.word, name)
}

func (s *server) putInline(
	ctx context.Context, req proto.Message, k *entityKind, entityName, name, document string,
) (*iamv1.EmptyResponse, error) {
	size, warnings, err := checkDocument(document)
	if err != nil {
		return nil, err
	}
	return s.change(ctx, req, k, entityName, func(_ *state.View, _ *statev1.Txn, e *entity) error {
		p, total := e.permissions(), size
		for _, other := range p.GetInline() {
			if other.GetName() == name {
				continue
			}
			n, _, err := checkDocument(other.GetDocument())
			if err != nil {
				// This cannot happen, because the document was validated before it was stored.
				n = len(other.GetDocument())
			}
			total += n
		}
		if total > k.inline {
			return limitExceeded("Maximum policy size of %d bytes exceeded for %s %s", k.inline, k.word, entityName)
		}
		put := &statev1.InlinePolicy{Name: name, Document: document}
		if at, found := inlineIndex(e, name); found {
			p.Inline[at] = put
		} else {
			p.Inline = slices.Insert(p.Inline, at, put)
		}
		return nil
	}, warnings...)
}

func (s *server) deleteInline(
	ctx context.Context, req proto.Message, k *entityKind, entityName, name string,
) (*iamv1.EmptyResponse, error) {
	return s.change(ctx, req, k, entityName, func(_ *state.View, _ *statev1.Txn, e *entity) error {
		at, found := inlineIndex(e, name)
		if !found {
			return e.missingInline(name)
		}
		p := e.permissions()
		p.Inline = slices.Delete(p.Inline, at, at+1)
		return nil
	})
}

func (s *server) inline(ctx context.Context, k *entityKind, entityName, name string) (document *string, err error) {
	_, e, err := s.read(ctx, k, entityName)
	if err != nil {
		return nil, err
	}
	at, found := inlineIndex(e, name)
	if !found {
		return nil, e.missingInline(name)
	}
	return encoded(e.permissions().Inline[at].GetDocument()), nil
}

func (s *server) inlineNames(
	ctx context.Context, k *entityKind, entityName string, marker *string, maxItems *int32,
) (part []string, truncated *bool, next *string, err error) {
	_, e, err := s.read(ctx, k, entityName)
	if err != nil {
		return nil, nil, nil, err
	}
	var names []string
	for _, p := range e.permissions().GetInline() {
		names = append(names, p.GetName())
	}
	part, truncated, next = pageAfter(names, strings.Clone, marker, maxItems)
	return part, truncated, next, nil
}

func (s *server) PutUserPolicy(ctx context.Context, req *iamv1.PutUserPolicyRequest) (*iamv1.EmptyResponse, error) {
	return s.putInline(ctx, req, users, req.GetUserName(), req.GetPolicyName(), req.GetPolicyDocument())
}

func (s *server) PutRolePolicy(ctx context.Context, req *iamv1.PutRolePolicyRequest) (*iamv1.EmptyResponse, error) {
	return s.putInline(ctx, req, roles, req.GetRoleName(), req.GetPolicyName(), req.GetPolicyDocument())
}

func (s *server) PutGroupPolicy(ctx context.Context, req *iamv1.PutGroupPolicyRequest) (*iamv1.EmptyResponse, error) {
	return s.putInline(ctx, req, groups, req.GetGroupName(), req.GetPolicyName(), req.GetPolicyDocument())
}

func (s *server) DeleteUserPolicy(ctx context.Context, req *iamv1.DeleteUserPolicyRequest) (*iamv1.EmptyResponse, error) {
	return s.deleteInline(ctx, req, users, req.GetUserName(), req.GetPolicyName())
}

func (s *server) DeleteRolePolicy(ctx context.Context, req *iamv1.DeleteRolePolicyRequest) (*iamv1.EmptyResponse, error) {
	return s.deleteInline(ctx, req, roles, req.GetRoleName(), req.GetPolicyName())
}

func (s *server) DeleteGroupPolicy(ctx context.Context, req *iamv1.DeleteGroupPolicyRequest) (*iamv1.EmptyResponse, error) {
	return s.deleteInline(ctx, req, groups, req.GetGroupName(), req.GetPolicyName())
}

func (s *server) GetUserPolicy(ctx context.Context, req *iamv1.GetUserPolicyRequest) (*iamv1.GetUserPolicyResponse, error) {
	document, err := s.inline(ctx, users, req.GetUserName(), req.GetPolicyName())
	return &iamv1.GetUserPolicyResponse{UserName: req.UserName, PolicyName: req.PolicyName, PolicyDocument: document}, err
}

func (s *server) GetRolePolicy(ctx context.Context, req *iamv1.GetRolePolicyRequest) (*iamv1.GetRolePolicyResponse, error) {
	document, err := s.inline(ctx, roles, req.GetRoleName(), req.GetPolicyName())
	return &iamv1.GetRolePolicyResponse{RoleName: req.RoleName, PolicyName: req.PolicyName, PolicyDocument: document}, err
}

func (s *server) GetGroupPolicy(ctx context.Context, req *iamv1.GetGroupPolicyRequest) (*iamv1.GetGroupPolicyResponse, error) {
	document, err := s.inline(ctx, groups, req.GetGroupName(), req.GetPolicyName())
	return &iamv1.GetGroupPolicyResponse{GroupName: req.GroupName, PolicyName: req.PolicyName, PolicyDocument: document}, err
}

func (s *server) ListUserPolicies(ctx context.Context, req *iamv1.ListUserPoliciesRequest) (*iamv1.ListUserPoliciesResponse, error) {
	names, truncated, next, err := s.inlineNames(ctx, users, req.GetUserName(), req.Marker, req.MaxItems)
	return &iamv1.ListUserPoliciesResponse{PolicyNames: names, IsTruncated: truncated, Marker: next}, err
}

func (s *server) ListRolePolicies(ctx context.Context, req *iamv1.ListRolePoliciesRequest) (*iamv1.ListRolePoliciesResponse, error) {
	names, truncated, next, err := s.inlineNames(ctx, roles, req.GetRoleName(), req.Marker, req.MaxItems)
	return &iamv1.ListRolePoliciesResponse{PolicyNames: names, IsTruncated: truncated, Marker: next}, err
}

func (s *server) ListGroupPolicies(ctx context.Context, req *iamv1.ListGroupPoliciesRequest) (*iamv1.ListGroupPoliciesResponse, error) {
	names, truncated, next, err := s.inlineNames(ctx, groups, req.GetGroupName(), req.Marker, req.MaxItems)
	return &iamv1.ListGroupPoliciesResponse{PolicyNames: names, IsTruncated: truncated, Marker: next}, err
}
