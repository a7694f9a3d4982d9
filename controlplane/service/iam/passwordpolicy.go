package iam

import (
	"cmp"
	"context"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const minPasswordLength = 6

// UpdateAccountPasswordPolicy replaces the whole policy. Fields that the request omits are reset to their
// defaults.
func (s *server) UpdateAccountPasswordPolicy(
	ctx context.Context, req *iamv1.UpdateAccountPasswordPolicyRequest,
) (*iamv1.EmptyResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*iamv1.EmptyResponse], error) {
		a, unchanged := openAccount(s.cfg, v, c.Account)
		a.PasswordPolicy = &statev1.PasswordPolicy{
			MinimumLength:  cmp.Or(req.GetMinimumPasswordLength(), minPasswordLength),
			RequireSymbols: req.GetRequireSymbols(), RequireNumbers: req.GetRequireNumbers(),
			RequireUppercase: req.GetRequireUppercaseCharacters(), RequireLowercase: req.GetRequireLowercaseCharacters(),
			AllowChange: req.GetAllowUsersToChangePassword(), MaxAgeDays: req.GetMaxPasswordAge(),
			ReusePrevention: req.GetPasswordReusePrevention(), HardExpiry: req.GetHardExpiry(),
		}
		return service.NewDecision(&statev1.Txn{
			Guards: []*statev1.Guard{unchanged},
			Puts:   []*statev1.Record{accountRecord(a)},
		}, &iamv1.EmptyResponse{}), nil
	})
}

func (s *server) GetAccountPasswordPolicy(
	ctx context.Context, _ *iamv1.GetAccountPasswordPolicyRequest,
) (*iamv1.GetAccountPasswordPolicyResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	a, _ := openAccount(s.cfg, v, service.CallerOf(ctx).Account)
	p := a.GetPasswordPolicy()
	if p == nil {
		return nil, noPasswordPolicy(a.GetId())
	}
	answer := &iamv1.PasswordPolicy{
		MinimumPasswordLength: &p.MinimumLength, RequireSymbols: &p.RequireSymbols, RequireNumbers: &p.RequireNumbers,
		RequireUppercaseCharacters: &p.RequireUppercase, RequireLowercaseCharacters: &p.RequireLowercase,
		AllowUsersToChangePassword: &p.AllowChange, ExpirePasswords: new(p.MaxAgeDays > 0), HardExpiry: &p.HardExpiry,
	}
	if p.MaxAgeDays > 0 {
		answer.MaxPasswordAge = &p.MaxAgeDays
	}
	if p.ReusePrevention > 0 {
		answer.PasswordReusePrevention = &p.ReusePrevention
	}
	return &iamv1.GetAccountPasswordPolicyResponse{PasswordPolicy: answer}, nil
}

func (s *server) DeleteAccountPasswordPolicy(
	ctx context.Context, req *iamv1.DeleteAccountPasswordPolicyRequest,
) (*iamv1.EmptyResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*iamv1.EmptyResponse], error) {
		a, unchanged := openAccount(s.cfg, v, c.Account)
		if a.GetPasswordPolicy() == nil {
			return nil, noPasswordPolicy(c.Account)
		}
		a.PasswordPolicy = nil
		return service.NewDecision(&statev1.Txn{
			Guards: []*statev1.Guard{unchanged},
			Puts:   []*statev1.Record{accountRecord(a)},
		}, &iamv1.EmptyResponse{}), nil
	})
}

func noPasswordPolicy(account string) error {
	return noSuchEntity("The Password Policy with domain name %s cannot be found.", account)
}
