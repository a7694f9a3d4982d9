package iam

import (
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func noSecondFactor(why string) error {
	return apierr.New(apierr.KindAccessDenied, "AccessDenied", "MultiFactorAuthentication failed%s", why)
}

func rateExceeded() error { return apierr.New(apierr.KindTooMany, "Throttling", "Rate exceeded") }

// secondFactor reports whether a request contains a valid code from one of the caller's own MFA devices. It
// adds a write to txn that marks the code as used.
func (s *sts) secondFactor(v *state.View, txn *statev1.Txn, h *identity.Holder, serial, code *string) (shown bool, err error) {
	switch {
	case serial == nil && code == nil:
		return false, nil
	case serial == nil || code == nil:
		return false, noSecondFactor(", must provide both MFA serial number and one time pass code.")
	}
	r, err := findDevice(v, service.Caller{Account: h.Account}, *serial)
	if err != nil || h.User == nil || r.GetMfaDevice().GetUserId() != h.User.GetId() {
		return false, noSecondFactor(
			", unable to validate MFA code.  Please verify your MFA serial number is valid and associated with this user.")
	}
	now := s.cfg.Now()
	guess := s.guesses.one(*serial, now)
	if guess == nil {
		return false, rateExceeded()
	}
	d := deviceOf(r)
	good, err := d.take(s.cfg, *code)
	switch {
	case err != nil:
		return false, err
	case !good:
		return false, noSecondFactor(" with invalid MFA one time pass code. ")
	}
	// Give the attempt back to the rate limiter, because only wrong codes count as guesses.
	guess.CancelAt(now)
	txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
	txn.Puts = append(txn.Puts, d.put())
	return true, nil
}

// guesses rate-limits wrong MFA codes per device, as RFC 4226 §7.3 requires. Codes could otherwise be
// guessed, since three of the million possible codes are valid at any time. The counts are kept in the
// leader's memory, so a new leader starts from zero. The zero value is ready to use.
type guesses struct {
	mu sync.Mutex
	// rates holds a limiter for each device, keyed by serial number.
	rates map[string]*rate.Limiter
}

const (
	guessesAtOnce = 10
	// guessAgain is the time after which one more guess is allowed.
	guessAgain = 5 * time.Minute
)

// one reserves one of a device's remaining guesses, or returns nil if none remains. Call it before checking
// the code, because concurrent requests could otherwise exceed the limit.
func (g *guesses) one(serial string, now time.Time) *rate.Reservation {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.rates == nil {
		g.rates = map[string]*rate.Limiter{}
	}
	if g.rates[serial] == nil {
		g.rates[serial] = rate.NewLimiter(rate.Every(guessAgain), guessesAtOnce)
	}
	guess := g.rates[serial].ReserveN(now, 1)
	if guess.DelayFrom(now) > 0 {
		guess.CancelAt(now)
		return nil
	}
	return guess
}
