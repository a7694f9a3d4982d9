package iam

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// maxAccessKeys is the limit per user. It also applies to the root user.
	maxAccessKeys  = 2
	secretLength   = 40
	secretAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
)

func accessKeyRecord(k *statev1.AccessKey) *statev1.Record {
	return state.NewRecord(identity.AccessKeyKey(k.GetId()), k)
}

// newAccessKey creates an access key and returns its secret. The record holds the secret only in encrypted
// form, and no later call returns it.
func newAccessKey(cfg service.Config, v *state.View, account, user string) (k *statev1.AccessKey, secret string, err error) {
	k = &statev1.AccessKey{Id: "AKIA" + cfg.RandomString(idAlphabet, 16), Account: account, User: user, CreatedAt: cfg.Now().Unix()}
	secret, k.Secret, err = newSecret(cfg, v, account, k.GetId())
	return k, secret, err
}

// newSecret generates the secret for the access key id. It returns the secret both in plain text and
// encrypted.
func newSecret(cfg service.Config, v *state.View, account, id string) (string, *statev1.Sealed, error) {
	if err := identity.CheckKeyring(cfg.Keyring, v); err != nil {
		return "", nil, err
	}
	secret := cfg.RandomString(secretAlphabet, secretLength)
	return secret, identity.Seal(cfg.Keyring, account, id, secret), nil
}

// keyOwner is an owner of access keys: a user, or the root user of an account.
type keyOwner struct {
	account string
	// user is nil for the root user.
	user *entity
	// root is set only for the root user.
	root  *statev1.IamAccount
	guard *statev1.Guard
}

// keyOwner returns the owner that a request names, or the caller if it names none.
func (s *server) keyOwner(v *state.View, c service.Caller, name *string) (*keyOwner, error) {
	user := ""
	if name != nil {
		user = *name
	} else {
		var err error
		if user, err = ownName(holder(s.cfg, v, c)); err != nil {
			return nil, err
		}
	}
	if user == "" {
		root, unchanged := openAccount(s.cfg, v, c.Account)
		return &keyOwner{account: c.Account, root: root, guard: unchanged}, nil
	}
	e, err := users.find(v, c.Account, user)
	if err != nil {
		return nil, err
	}
	return &keyOwner{account: c.Account, user: e, guard: service.GuardUnchanged(e.record)}, nil
}

func (o *keyOwner) ids() *[]string {
	if o.user != nil {
		return &o.user.user.AccessKeyIds
	}
	return &o.root.AccessKeyIds
}

func (o *keyOwner) name() string {
	if o.user != nil {
		return o.user.name()
	}
	return ""
}

// shownName returns the owner's name for responses, or nil for the root user, who has no name.
func (o *keyOwner) shownName() *string {
	if o.user != nil {
		return new(o.user.name())
	}
	return nil
}

func (o *keyOwner) put() *statev1.Record {
	if o.user != nil {
		return o.user.put()
	}
	return accountRecord(o.root)
}

// key finds one of the owner's keys.
func (o *keyOwner) key(v *state.View, id string) (*statev1.Record, error) {
	if !slices.Contains(*o.ids(), id) {
		return nil, noSuchEntity("The Access Key with id %s cannot be found.", id)
	}
	return v.Get(identity.AccessKeyKey(id)), nil
}

func (s *server) CreateAccessKey(ctx context.Context, req *iamv1.CreateAccessKeyRequest) (*iamv1.CreateAccessKeyResponse, error) {
	return service.Change(ctx, s.cfg, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*iamv1.CreateAccessKeyResponse], error) {
		owner, err := s.keyOwner(v, c, req.UserName)
		if err != nil {
			return nil, err
		}
		if len(*owner.ids()) >= maxAccessKeys {
			return nil, limitExceeded("Cannot exceed quota for AccessKeysPerUser: %d", maxAccessKeys)
		}
		k, secret, err := newAccessKey(s.cfg, v, owner.account, owner.name())
		if err != nil {
			return nil, err
		}
		*owner.ids() = append(*owner.ids(), k.GetId())
		answer := &iamv1.CreateAccessKeyResponse{AccessKey: &iamv1.AccessKey{
			UserName:        owner.shownName(),
			AccessKeyId:     new(k.GetId()),
			Status:          new(keyStatus(k)),
			SecretAccessKey: new(secret),
			CreateDate:      date(k.GetCreatedAt()),
		}}
		txn := &statev1.Txn{
			Guards: []*statev1.Guard{owner.guard, service.GuardAbsent(identity.AccessKeyKey(k.GetId()))},
			Puts:   []*statev1.Record{owner.put(), accessKeyRecord(k)},
		}
		return service.NewDecision(txn, answer), nil
	})
}

func keyStatus(k *statev1.AccessKey) string {
	if k.GetInactive() {
		return "Inactive"
	}
	return "Active"
}

func (s *server) ListAccessKeys(ctx context.Context, req *iamv1.ListAccessKeysRequest) (*iamv1.ListAccessKeysResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	owner, err := s.keyOwner(v, service.CallerOf(ctx), req.UserName)
	if err != nil {
		return nil, err
	}
	part, truncated, next := pageAfter(*owner.ids(), strings.Clone, req.Marker, req.MaxItems)
	answer := &iamv1.ListAccessKeysResponse{IsTruncated: truncated, Marker: next}
	for _, id := range part {
		k := v.Get(identity.AccessKeyKey(id)).GetAccessKey()
		answer.AccessKeyMetadata = append(answer.AccessKeyMetadata, &iamv1.AccessKeyMetadata{
			UserName: owner.shownName(), AccessKeyId: new(id), Status: new(keyStatus(k)), CreateDate: date(k.GetCreatedAt()),
		})
	}
	return answer, nil
}

func (s *server) UpdateAccessKey(ctx context.Context, req *iamv1.UpdateAccessKeyRequest) (*iamv1.EmptyResponse, error) {
	return s.changeKey(ctx, req, req.UserName, req.GetAccessKeyId(), func(txn *statev1.Txn, _ *keyOwner, r *statev1.Record) {
		k := proto.CloneOf(r.GetAccessKey())
		k.Inactive = req.GetStatus() != "Active"
		txn.Puts = append(txn.Puts, accessKeyRecord(k))
	})
}

func (s *server) DeleteAccessKey(ctx context.Context, req *iamv1.DeleteAccessKeyRequest) (*iamv1.EmptyResponse, error) {
	return s.changeKey(ctx, req, req.UserName, req.GetAccessKeyId(), func(txn *statev1.Txn, owner *keyOwner, r *statev1.Record) {
		*owner.ids() = slices.DeleteFunc(*owner.ids(), func(id string) bool { return id == req.GetAccessKeyId() })
		txn.Deletes = append(txn.Deletes, r.GetKey())
	})
}

// changeKey passes one of a user's access keys to the callback do, and commits the changes that the
// callback makes.
func (s *server) changeKey(
	ctx context.Context,
	req proto.Message,
	user *string,
	id string,
	do func(txn *statev1.Txn, owner *keyOwner, r *statev1.Record),
) (*iamv1.EmptyResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*iamv1.EmptyResponse], error) {
		owner, err := s.keyOwner(v, c, user)
		if err != nil {
			return nil, err
		}
		r, err := owner.key(v, id)
		if err != nil {
			return nil, err
		}
		txn := &statev1.Txn{Guards: []*statev1.Guard{owner.guard, service.GuardUnchanged(r)}}
		do(txn, owner, r)
		txn.Puts = append(txn.Puts, owner.put())
		return service.NewDecision(txn, &iamv1.EmptyResponse{}), nil
	})
}
