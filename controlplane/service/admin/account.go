package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/iam"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// aliasText matches the account aliases that AWS accepts. iam.proto has the same
// pattern.
var aliasText = pattern.Lazy(`^[a-z0-9](-?[a-z0-9])+$`)

const (
	minAlias, maxAlias = 3, 63
	accountDigits      = 12
)

// CreateAccount creates an account and the first access key of its root user.
func (a *server) CreateAccount(ctx context.Context, req *adminv1.CreateAccountRequest) (*adminv1.CreateAccountResponse, error) {
	switch alias := req.GetAlias(); {
	case req.GetId() != "" && !envelope.IsAccount(req.GetId()):
		return nil, apierr.BadRequest("Invalid account id %.20q: must have 12 digits", req.GetId())
	case alias != "" && (!aliasText().MatchString(alias) || len(alias) < minAlias || len(alias) > maxAlias):
		return nil, apierr.BadRequest(
			"Invalid account name %.70q: must have 3 to 63 lower-case letters and digits, optionally separated by single hyphens",
			alias)
	}
	return service.Change(ctx, a.cfg.Config, req, func(
		v *state.View, _ service.Caller,
	) (*service.Decision[*adminv1.CreateAccountResponse], error) {
		id := req.GetId()
		for id == "" || req.GetId() == "" && known(v, id) {
			id = a.cfg.RandomString("123456789", 1) + a.cfg.RandomString("0123456789", accountDigits-1)
		}
		account, secret, txn, err := iam.NewAccount(a.cfg.Config, v, id, req.GetAlias())
		if err != nil {
			return nil, err
		}
		return service.NewDecision(txn, &adminv1.CreateAccountResponse{
			AccessKeyId:     account.GetAccessKeyIds()[0],
			SecretAccessKey: secret,
			Account: &adminv1.Account{
				Id: id, Alias: account.GetAlias(), CreatedAt: account.GetCreatedAt(), RootAccessKeys: 1,
			},
		}), nil
	})
}

// known reports whether there is an account record for an id.
func known(v *state.View, id string) bool { return v.Get(identity.AccountKey(id)) != nil }

// ListAccounts lists the accounts that have an account record, users, roles or
// managed policies.
func (a *server) ListAccounts(ctx context.Context, _ *adminv1.ListAccountsRequest) (*adminv1.ListAccountsResponse, error) {
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	all := map[string]*adminv1.Account{}
	of := func(r *statev1.Record) *adminv1.Account {
		id := r.GetKey().GetAccount()
		if all[id] == nil {
			all[id] = &adminv1.Account{Id: id}
		}
		return all[id]
	}
	for r := range v.All(statev1.Type_TYPE_IAM_ACCOUNT) {
		account, known := of(r), r.GetIamAccount()
		account.Alias = known.GetAlias()
		account.CreatedAt = known.GetCreatedAt()
		account.RootAccessKeys = uint32(len(known.GetAccessKeyIds()))
	}
	for r := range v.All(statev1.Type_TYPE_USER) {
		of(r).Users++
	}
	for r := range v.All(statev1.Type_TYPE_ROLE) {
		of(r).Roles++
	}
	for r := range v.All(statev1.Type_TYPE_MANAGED_POLICY) {
		of(r).Policies++
	}
	return &adminv1.ListAccountsResponse{Accounts: slices.SortedFunc(maps.Values(all), func(x, y *adminv1.Account) int {
		return cmp.Compare(x.GetId(), y.GetId())
	})}, nil
}
