package iam

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// setAlias replaces the alias of an account; "" removes it. No two accounts can
// have the same alias.
func setAlias(v *state.View, txn *statev1.Txn, a *statev1.IamAccount, alias string) error {
	if a.GetAlias() == alias {
		return nil
	}
	if alias != "" {
		key := identity.AliasKey(alias)
		if v.Get(key) != nil {
			return entityExists("The account alias %s already exists.", alias)
		}
		txn.Guards = append(txn.Guards, service.GuardAbsent(key))
		txn.Puts = append(txn.Puts, state.NewRecord(key, &statev1.AccountAlias{Account: a.GetId()}))
	}
	if a.GetAlias() != "" {
		txn.Deletes = append(txn.Deletes, identity.AliasKey(a.GetAlias()).Proto())
	}
	a.Alias = alias
	return nil
}

func (s *server) CreateAccountAlias(ctx context.Context, req *iamv1.CreateAccountAliasRequest) (*iamv1.EmptyResponse, error) {
	return s.changeAlias(ctx, req, func(*statev1.IamAccount) (string, error) { return req.GetAccountAlias(), nil })
}

func (s *server) DeleteAccountAlias(ctx context.Context, req *iamv1.DeleteAccountAliasRequest) (*iamv1.EmptyResponse, error) {
	return s.changeAlias(ctx, req, func(a *statev1.IamAccount) (string, error) {
		if a.GetAlias() != req.GetAccountAlias() {
			return "", noSuchEntity("The account alias %s cannot be found.", req.GetAccountAlias())
		}
		return "", nil
	})
}

func (s *server) changeAlias(
	ctx context.Context, req proto.Message, next func(a *statev1.IamAccount) (string, error),
) (*iamv1.EmptyResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*iamv1.EmptyResponse], error) {
		a, unchanged := openAccount(s.cfg, v, c.Account)
		alias, err := next(a)
		if err != nil {
			return nil, err
		}
		txn := &statev1.Txn{Guards: []*statev1.Guard{unchanged}}
		if err := setAlias(v, txn, a, alias); err != nil {
			return nil, err
		}
		txn.Puts = append(txn.Puts, accountRecord(a))
		return service.NewDecision(txn, &iamv1.EmptyResponse{}), nil
	})
}

func (s *server) ListAccountAliases(ctx context.Context, _ *iamv1.ListAccountAliasesRequest) (*iamv1.ListAccountAliasesResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	answer := &iamv1.ListAccountAliasesResponse{IsTruncated: new(false)}
	if a, _ := openAccount(s.cfg, v, service.CallerOf(ctx).Account); a.GetAlias() != "" {
		answer.AccountAliases = []string{a.GetAlias()}
	}
	return answer, nil
}
