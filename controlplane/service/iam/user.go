package iam

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func (s *server) CreateUser(ctx context.Context, req *iamv1.CreateUserRequest) (*iamv1.CreateUserResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*iamv1.CreateUserResponse], error) {
		tags, err := setTags(nil, req.GetTags())
		if err != nil {
			return nil, err
		}
		e := &entity{kind: users, account: c.Account, user: &statev1.User{
			Name: req.GetUserName(), Path: cmp.Or(req.GetPath(), "/"), Id: uniqueID(s.cfg, "AIDA"), CreatedAt: s.cfg.Now().Unix(),
			Permissions: &statev1.Permissions{Boundary: req.GetPermissionsBoundary()}, Tags: tags,
		}}
		txn := &statev1.Txn{}
		if err := useBoundary(v, txn, c.Account, "", req.GetPermissionsBoundary()); err != nil {
			return nil, err
		}
		e.user.KnownAt, err = service.NewPrincipalUsableAt(s.cfg, v, e.id())
		if err != nil {
			return nil, err
		}
		if err := users.add(v, txn, e); err != nil {
			return nil, err
		}
		return service.NewDecision(txn, &iamv1.CreateUserResponse{User: shownUser(e)}), nil
	})
}

func shownUser(e *entity) *iamv1.User {
	return &iamv1.User{
		Path: new(e.path()), UserName: new(e.name()), UserId: new(e.id()), Arn: new(identity.UserARN(e.account, e.path(), e.name())),
		CreateDate: date(e.user.GetCreatedAt()), PermissionsBoundary: e.boundary(), Tags: shownTags(e.user.GetTags()),
	}
}

// GetUser returns the named user or, without a name, the caller.
func (s *server) GetUser(ctx context.Context, req *iamv1.GetUserRequest) (*iamv1.GetUserResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	account := service.CallerOf(ctx).Account
	name := req.GetUserName()
	if req.UserName == nil {
		if name, err = ownName(holder(s.cfg, v, service.CallerOf(ctx))); err != nil {
			return nil, err
		}
		if h := holder(s.cfg, v, service.CallerOf(ctx)); h.IsAnyone() {
			return &iamv1.GetUserResponse{User: shownUser(&entity{kind: users, account: account, user: h.User})}, nil
		}
		if name == "" {
			root := &iamv1.User{UserId: new(account), Arn: new(identity.RootARN(account))}
			if r := v.Get(identity.AccountKey(account)); r != nil {
				root.CreateDate = date(r.GetIamAccount().GetCreatedAt())
			}
			return &iamv1.GetUserResponse{User: root}, nil
		}
	}
	e, err := users.find(v, account, name)
	if err != nil {
		return nil, err
	}
	return &iamv1.GetUserResponse{User: shownUser(e)}, nil
}

// ownName returns the caller's user name, for a request that names no user. It returns "" for the root user
// and for the default identity that applies without authentication (identity.Anyone). It returns an error
// for a role session, which is not a user.
func ownName(h *identity.Holder) (string, error) {
	if h.Role != nil {
		return "", apierr.New(apierr.KindInvalid, "ValidationError", "Must specify userName when calling with non-User credentials")
	}
	if h.IsAnyone() {
		return "", nil
	}
	return h.User.GetName(), nil
}

// named returns the name of the user that a request applies to. If the request names no user, that is the
// caller. The root user's name is "".
func (s *server) named(ctx context.Context, name *string) (string, error) {
	if name != nil {
		return *name, nil
	}
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return "", err
	}
	return ownName(holder(s.cfg, v, service.CallerOf(ctx)))
}

func (s *server) ListUsers(ctx context.Context, req *iamv1.ListUsersRequest) (*iamv1.ListUsersResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	part, truncated, next := pageAfter(
		users.all(v, service.CallerOf(ctx).Account, req.GetPathPrefix()), (*entity).name, req.Marker, req.MaxItems,
	)
	return &iamv1.ListUsersResponse{Users: listedUsers(part), IsTruncated: truncated, Marker: next}, nil
}

// listedUsers returns users as lists show them, without tags and permissions
// boundary.
func listedUsers(part []*entity) (shown []*iamv1.User) {
	for _, e := range part {
		u := shownUser(e)
		// As on AWS, only GetUser returns the tags and the permissions boundary.
		u.Tags, u.PermissionsBoundary = nil, nil
		shown = append(shown, u)
	}
	return shown
}

// UpdateUser renames or moves a user. The user keeps its access keys.
func (s *server) UpdateUser(ctx context.Context, req *iamv1.UpdateUserRequest) (*iamv1.EmptyResponse, error) {
	return s.move(ctx, req, users, req.GetUserName(), req.NewUserName, req.NewPath, func(v *state.View, txn *statev1.Txn, e *entity) {
		for _, id := range e.user.GetAccessKeyIds() {
			k := proto.CloneOf(v.Get(identity.AccessKeyKey(id)).GetAccessKey())
			k.User = e.name()
			txn.Puts = append(txn.Puts, accessKeyRecord(k))
		}
	})
}

func (s *server) DeleteUser(ctx context.Context, req *iamv1.DeleteUserRequest) (*iamv1.EmptyResponse, error) {
	return s.remove(ctx, req, users, req.GetUserName())
}

func (s *server) TagUser(ctx context.Context, req *iamv1.TagUserRequest) (*iamv1.EmptyResponse, error) {
	return s.tag(ctx, req, users.record, req.GetUserName(), req.GetTags())
}

func (s *server) UntagUser(ctx context.Context, req *iamv1.UntagUserRequest) (*iamv1.EmptyResponse, error) {
	return s.untag(ctx, req, users.record, req.GetUserName(), req.GetTagKeys())
}

func (s *server) ListUserTags(ctx context.Context, req *iamv1.ListUserTagsRequest) (*iamv1.ListUserTagsResponse, error) {
	tags, truncated, next, err := s.tags(ctx, users.record, req.GetUserName(), req.Marker, req.MaxItems)
	return &iamv1.ListUserTagsResponse{Tags: tags, IsTruncated: truncated, Marker: next}, err
}
