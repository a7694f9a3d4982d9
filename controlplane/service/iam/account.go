package iam

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// NewAccount returns the Txn that creates an account and the first access key of its root user. A non-empty
// alias becomes the account's alias. No later call returns the key's secret.
func NewAccount(
	cfg service.Config, v *state.View, id, alias string,
) (account *statev1.IamAccount, secret string, txn *statev1.Txn, err error) {
	account, unchanged := openAccount(cfg, v, id)
	if len(account.GetAccessKeyIds()) > 0 {
		lost := ""
		if id == identity.Operator(v) {
			lost = " If all keys of the account are lost, restart one node with `postern server --new-root-key`, which replaces the root keys and prints a new one."
		}
		return nil, "", nil, entityExists(
			"Account %s already has a root access key, %s. To create another access key, call `aws iam create-access-key` with a key of this account.%s",
			id, account.GetAccessKeyIds()[0], lost)
	}
	k, secret, err := newAccessKey(cfg, v, id, "")
	if err != nil {
		return nil, "", nil, err
	}
	txn = &statev1.Txn{Guards: []*statev1.Guard{unchanged, service.GuardAbsent(identity.AccessKeyKey(k.GetId()))}}
	if alias != "" {
		if err := setAlias(v, txn, account, alias); err != nil {
			return nil, "", nil, err
		}
	}
	account.AccessKeyIds = []string{k.GetId()}
	txn.Puts = append(txn.Puts, accountRecord(account), accessKeyRecord(k))
	return account, secret, txn, nil
}

// CreateFirstAccount creates an account whose root user has the given access key. It does nothing if an account
// already operates the cluster, so a deleted key never returns.
func CreateFirstAccount(ctx context.Context, cfg service.Config, id, keyID, secret string) error {
	_, err := service.Commit(ctx, cfg, func(v *state.View) (*statev1.Txn, error) {
		if identity.Operator(v) != "" {
			return nil, nil
		}
		if err := identity.CheckKeyring(cfg.Keyring, v); err != nil {
			return nil, err
		}
		account, unchanged := openAccount(cfg, v, id)
		account.AccessKeyIds = append(account.AccessKeyIds, keyID)
		key := &statev1.AccessKey{
			Id:        keyID,
			Account:   id,
			CreatedAt: cfg.Now().Unix(),
			Secret:    identity.Seal(cfg.Keyring, id, keyID, secret),
		}
		return &statev1.Txn{
			Guards: []*statev1.Guard{unchanged, service.GuardAbsent(identity.AccessKeyKey(keyID))},
			Puts:   []*statev1.Record{accountRecord(account), accessKeyRecord(key)},
		}, nil
	})
	return err
}

// openAccount returns a modifiable copy of the account's record, and a guard that fails the write if the
// record changes. If there is no record yet, it returns a new record.
func openAccount(cfg service.Config, v *state.View, account string) (*statev1.IamAccount, *statev1.Guard) {
	if r := v.Get(identity.AccountKey(account)); r != nil {
		return proto.CloneOf(r.GetIamAccount()), service.GuardUnchanged(r)
	}
	return &statev1.IamAccount{Id: account, CreatedAt: cfg.Now().Unix()}, service.GuardAbsent(identity.AccountKey(account))
}

func accountRecord(a *statev1.IamAccount) *statev1.Record {
	return state.NewRecord(identity.AccountKey(a.GetId()), a)
}
