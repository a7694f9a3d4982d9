package iam

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxInstanceProfiles is the limit per account.
const maxInstanceProfiles = 1000

func findProfile(v *state.View, c service.Caller, name string) (*statev1.Record, error) {
	r := v.Get(identity.NamedKey(statev1.Type_TYPE_INSTANCE_PROFILE, c.Account, name))
	if r.GetInstanceProfile().GetName() != name {
		return nil, noSuchEntity("Instance Profile %s cannot be found.", name)
	}
	return r, nil
}

func (s *server) CreateInstanceProfile(
	ctx context.Context, req *iamv1.CreateInstanceProfileRequest,
) (*iamv1.CreateInstanceProfileResponse, error) {
	return service.Change(ctx, s.cfg, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*iamv1.CreateInstanceProfileResponse], error) {
		tags, err := setTags(nil, req.GetTags())
		if err != nil {
			return nil, err
		}
		p := &statev1.InstanceProfile{
			Name:      req.GetInstanceProfileName(),
			Path:      cmp.Or(req.GetPath(), "/"),
			Id:        uniqueID(s.cfg, "AIPA"),
			CreatedAt: s.cfg.Now().Unix(),
			Tags:      tags,
		}
		r := state.NewRecord(identity.NamedKey(statev1.Type_TYPE_INSTANCE_PROFILE, c.Account, p.GetName()), p)
		txn, err := addition(v, r, entityExists("Instance Profile %s already exists.",
			p.GetName()), maxInstanceProfiles, "InstanceProfilesPerAccount")
		if err != nil {
			return nil, err
		}
		return service.NewDecision(txn, &iamv1.CreateInstanceProfileResponse{InstanceProfile: shownProfile(v, c.Account, p)}), nil
	})
}

func shownProfile(v *state.View, account string, p *statev1.InstanceProfile) *iamv1.InstanceProfile {
	shown := &iamv1.InstanceProfile{
		InstanceProfileName: new(p.GetName()),
		Path:                new(p.GetPath()),
		InstanceProfileId:   new(p.GetId()),
		CreateDate:          date(p.GetCreatedAt()),
		Arn:                 new(identity.InstanceProfileARN(account, p.GetPath(), p.GetName())),
		Tags:                shownTags(p.GetTags()),
	}
	if e, err := roles.find(v, account, p.GetRole()); err == nil {
		shown.Roles = append(shown.Roles, shownRole(e))
	}
	return shown
}

func (s *server) GetInstanceProfile(ctx context.Context, req *iamv1.GetInstanceProfileRequest) (*iamv1.GetInstanceProfileResponse, error) {
	v, c, r, err := service.ReadRecord(ctx, s.cfg, findProfile, req.GetInstanceProfileName())
	if err != nil {
		return nil, err
	}
	return &iamv1.GetInstanceProfileResponse{InstanceProfile: shownProfile(v, c.Account, r.GetInstanceProfile())}, nil
}

// profiles returns the instance profiles of the caller's account for which the function want returns true.
func (s *server) profiles(ctx context.Context, want func(*statev1.InstanceProfile) bool) ([]*iamv1.InstanceProfile, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	account := service.CallerOf(ctx).Account
	var all []*iamv1.InstanceProfile
	for r := range v.List(statev1.Type_TYPE_INSTANCE_PROFILE, account, "", "") {
		if want(r.GetInstanceProfile()) {
			shown := shownProfile(v, account, r.GetInstanceProfile())
			// As on AWS, only GetInstanceProfile returns the tags.
			shown.Tags = nil
			all = append(all, shown)
		}
	}
	return all, nil
}

func (s *server) ListInstanceProfiles(
	ctx context.Context, req *iamv1.ListInstanceProfilesRequest,
) (*iamv1.ListInstanceProfilesResponse, error) {
	all, err := s.profiles(ctx, func(p *statev1.InstanceProfile) bool { return strings.HasPrefix(p.GetPath(), req.GetPathPrefix()) })
	if err != nil {
		return nil, err
	}
	part, truncated, next := pageAfter(all, (*iamv1.InstanceProfile).GetInstanceProfileName, req.Marker, req.MaxItems)
	return &iamv1.ListInstanceProfilesResponse{InstanceProfiles: part, IsTruncated: truncated, Marker: next}, nil
}

func (s *server) ListInstanceProfilesForRole(
	ctx context.Context, req *iamv1.ListInstanceProfilesForRoleRequest,
) (*iamv1.ListInstanceProfilesForRoleResponse, error) {
	if _, _, err := s.read(ctx, roles, req.GetRoleName()); err != nil {
		return nil, err
	}
	all, err := s.profiles(ctx, func(p *statev1.InstanceProfile) bool { return p.GetRole() == req.GetRoleName() })
	if err != nil {
		return nil, err
	}
	part, truncated, next := pageAfter(all, (*iamv1.InstanceProfile).GetInstanceProfileName, req.Marker, req.MaxItems)
	return &iamv1.ListInstanceProfilesForRoleResponse{InstanceProfiles: part, IsTruncated: truncated, Marker: next}, nil
}

func (s *server) AddRoleToInstanceProfile(ctx context.Context, req *iamv1.AddRoleToInstanceProfileRequest) (*iamv1.EmptyResponse, error) {
	return service.Change(ctx, s.cfg, req, service.WithRecord(findProfile, req.GetInstanceProfileName(), func(
		v *state.View, c service.Caller, r *statev1.Record,
	) (*service.Decision[*iamv1.EmptyResponse], error) {
		e, err := roles.find(v, c.Account, req.GetRoleName())
		if err != nil {
			return nil, err
		}
		p := proto.CloneOf(r.GetInstanceProfile())
		if p.GetRole() != "" {
			return nil, limitExceeded("Cannot exceed quota for InstanceSessionsPerInstanceProfile: 1")
		}
		p.Role = req.GetRoleName()
		txn := service.ReplaceTxn(r, p)
		// Guard the role, so that it cannot be deleted concurrently.
		txn.Guards = append(txn.Guards, service.GuardUnchanged(e.record))
		return service.NewDecision(txn, &iamv1.EmptyResponse{}), nil
	}))
}

func (s *server) RemoveRoleFromInstanceProfile(
	ctx context.Context, req *iamv1.RemoveRoleFromInstanceProfileRequest,
) (*iamv1.EmptyResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, findProfile, req.GetInstanceProfileName(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*iamv1.EmptyResponse, error) {
		p := r.GetInstanceProfile()
		if p.GetRole() != req.GetRoleName() {
			return nil, noSuchEntity("Role %s in instance profile %s cannot be found.", req.GetRoleName(), p.GetName())
		}
		p.Role = ""
		return &iamv1.EmptyResponse{}, nil
	})
}

func (s *server) DeleteInstanceProfile(ctx context.Context, req *iamv1.DeleteInstanceProfileRequest) (*iamv1.EmptyResponse, error) {
	return service.Change(ctx, s.cfg, req, service.WithRecord(findProfile, req.GetInstanceProfileName(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*service.Decision[*iamv1.EmptyResponse], error) {
		if r.GetInstanceProfile().GetRole() != "" {
			return nil, deleteConflict("Cannot delete entity, must remove roles from instance profile first.")
		}
		return service.NewDecision(service.DeleteTxn(r), &iamv1.EmptyResponse{}), nil
	}))
}

func (s *server) TagInstanceProfile(ctx context.Context, req *iamv1.TagInstanceProfileRequest) (*iamv1.EmptyResponse, error) {
	return s.tag(ctx, req, findProfile, req.GetInstanceProfileName(), req.GetTags())
}

func (s *server) UntagInstanceProfile(ctx context.Context, req *iamv1.UntagInstanceProfileRequest) (*iamv1.EmptyResponse, error) {
	return s.untag(ctx, req, findProfile, req.GetInstanceProfileName(), req.GetTagKeys())
}

func (s *server) ListInstanceProfileTags(
	ctx context.Context, req *iamv1.ListInstanceProfileTagsRequest,
) (*iamv1.ListInstanceProfileTagsResponse, error) {
	tags, truncated, next, err := s.tags(ctx, findProfile, req.GetInstanceProfileName(), req.Marker, req.MaxItems)
	return &iamv1.ListInstanceProfileTagsResponse{Tags: tags, IsTruncated: truncated, Marker: next}, err
}
