package iam

import (
	"cmp"
	"context"
	"slices"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxGroups is the maximum number of groups per user.
const maxGroups = 10

func (s *server) CreateGroup(ctx context.Context, req *iamv1.CreateGroupRequest) (*iamv1.CreateGroupResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*iamv1.CreateGroupResponse], error) {
		e := &entity{kind: groups, account: c.Account, group: &statev1.Group{
			Name: req.GetGroupName(), Path: cmp.Or(req.GetPath(), "/"), Id: uniqueID(s.cfg, "AGPA"), CreatedAt: s.cfg.Now().Unix(),
		}}
		txn := &statev1.Txn{}
		if err := groups.add(v, txn, e); err != nil {
			return nil, err
		}
		return service.NewDecision(txn, &iamv1.CreateGroupResponse{Group: shownGroup(e)}), nil
	})
}

func shownGroup(e *entity) *iamv1.Group {
	return &iamv1.Group{
		Path: new(e.path()), GroupName: new(e.name()), GroupId: new(e.id()), Arn: new(identity.GroupARN(e.account, e.path(), e.name())),
		CreateDate: date(e.group.GetCreatedAt()),
	}
}

// members returns the users in a group.
func members(v *state.View, account, group string) (all []*entity) {
	for r := range v.List(statev1.Type_TYPE_USER, account, "", "") {
		if slices.Contains(r.GetUser().GetGroups(), group) {
			all = append(all, users.of(r, account))
		}
	}
	return all
}

// GetGroup returns a group and its users.
func (s *server) GetGroup(ctx context.Context, req *iamv1.GetGroupRequest) (*iamv1.GetGroupResponse, error) {
	v, e, err := s.read(ctx, groups, req.GetGroupName())
	if err != nil {
		return nil, err
	}
	part, truncated, next := pageAfter(members(v, e.account, e.name()), (*entity).name, req.Marker, req.MaxItems)
	return &iamv1.GetGroupResponse{Group: shownGroup(e), Users: listedUsers(part), IsTruncated: truncated, Marker: next}, nil
}

func (s *server) ListGroups(ctx context.Context, req *iamv1.ListGroupsRequest) (*iamv1.ListGroupsResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	part, truncated, next := pageAfter(
		groups.all(v, service.CallerOf(ctx).Account, req.GetPathPrefix()), (*entity).name, req.Marker, req.MaxItems,
	)
	return &iamv1.ListGroupsResponse{Groups: listedGroups(part), IsTruncated: truncated, Marker: next}, nil
}

func listedGroups(part []*entity) (shown []*iamv1.Group) {
	for _, e := range part {
		shown = append(shown, shownGroup(e))
	}
	return shown
}

func (s *server) ListGroupsForUser(ctx context.Context, req *iamv1.ListGroupsForUserRequest) (*iamv1.ListGroupsForUserResponse, error) {
	v, e, err := s.read(ctx, users, req.GetUserName())
	if err != nil {
		return nil, err
	}
	var found []*entity
	for _, name := range e.user.GetGroups() {
		g, err := groups.find(v, e.account, name)
		if err != nil {
			return nil, err
		}
		found = append(found, g)
	}
	part, truncated, next := pageAfter(found, (*entity).name, req.Marker, req.MaxItems)
	return &iamv1.ListGroupsForUserResponse{Groups: listedGroups(part), IsTruncated: truncated, Marker: next}, nil
}

// UpdateGroup renames or moves a group; its users stay in it.
func (s *server) UpdateGroup(ctx context.Context, req *iamv1.UpdateGroupRequest) (*iamv1.EmptyResponse, error) {
	return s.move(ctx, req, groups, req.GetGroupName(), req.NewGroupName, req.NewPath, func(v *state.View, txn *statev1.Txn, e *entity) {
		for _, u := range members(v, e.account, req.GetGroupName()) {
			u.user.Groups[slices.Index(u.user.Groups, req.GetGroupName())] = e.name()
			txn.Guards = append(txn.Guards, service.GuardUnchanged(u.record))
			txn.Puts = append(txn.Puts, u.put())
		}
	})
}

func (s *server) DeleteGroup(ctx context.Context, req *iamv1.DeleteGroupRequest) (*iamv1.EmptyResponse, error) {
	return s.remove(ctx, req, groups, req.GetGroupName())
}

// AddUserToGroup adds a user to a group. It also rewrites the group's record unchanged. A concurrent
// deletion or renaming of the group then conflicts, and sees the new member when it retries.
func (s *server) AddUserToGroup(ctx context.Context, req *iamv1.AddUserToGroupRequest) (*iamv1.EmptyResponse, error) {
	return s.change(ctx, req, groups, req.GetGroupName(), func(v *state.View, txn *statev1.Txn, e *entity) error {
		u, err := users.find(v, e.account, req.GetUserName())
		switch {
		case err != nil:
			return err
		case slices.Contains(u.user.GetGroups(), e.name()):
			// The user is already a member.
			return nil
		case len(u.user.GetGroups()) >= maxGroups:
			return limitExceeded("Cannot exceed quota for GroupsPerUser: %d", maxGroups)
		}
		u.user.Groups = append(u.user.Groups, e.name())
		txn.Guards = append(txn.Guards, service.GuardUnchanged(u.record))
		txn.Puts = append(txn.Puts, u.put())
		return nil
	})
}

// RemoveUserFromGroup changes nothing if the user is not in the group.
func (s *server) RemoveUserFromGroup(ctx context.Context, req *iamv1.RemoveUserFromGroupRequest) (*iamv1.EmptyResponse, error) {
	return s.change(ctx, req, users, req.GetUserName(), func(v *state.View, _ *statev1.Txn, e *entity) error {
		if _, err := groups.find(v, e.account, req.GetGroupName()); err != nil {
			return err
		}
		e.user.Groups = slices.DeleteFunc(e.user.Groups, func(name string) bool { return name == req.GetGroupName() })
		return nil
	})
}
