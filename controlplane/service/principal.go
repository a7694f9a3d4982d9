package service

import (
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
)

// InvalidPrincipals checks the principals in a policy document of the account. It returns the users and roles that
// are not valid as principals, each with the reason. For example, a role is invalid if it was created so
// recently that it has not propagated yet (see NewPrincipalUsableAt).
func InvalidPrincipals(cfg Config, v *state.View, account, document string) []string {
	now := propagation.ClockOf(v.Settings().GetDnsClock()).Now(cfg.Now())
	return identity.Unnameable(v, "", account, []byte(document), now)
}

// NewPrincipalUsableAt simulates IAM's propagation delay. For a user or role that is created now, it returns the time
// from which policies may name it as a principal. The time is in Unix nanoseconds on the simulated clock
// that also times DNS propagation. 0 means immediately, even on a node whose clock is behind.
func NewPrincipalUsableAt(cfg Config, v *state.View, id string) (int64, error) {
	settings := v.Settings()
	profile, err := propagation.ResolveProfile(settings.GetDnsProfile(), settings.GetCustomDnsProfile())
	if err != nil {
		return 0, err
	}
	delay := profile.NewPrincipalDelay(settings.GetDnsSeed(), id)
	if delay == 0 {
		return 0, nil
	}
	return propagation.ClockOf(settings.GetDnsClock()).Now(cfg.Now()).Add(delay).UnixNano(), nil
}
