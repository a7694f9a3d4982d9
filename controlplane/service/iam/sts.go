package iam

import (
	"cmp"
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
)

type sts struct {
	stsv1.UnimplementedSTSServer
	cfg      service.Config
	policies identity.Compiler
	guesses  guesses
}

// NewSTS returns the STS service, which identifies callers and issues temporary credentials. Issuing
// credentials requires Config.Keyring.
func NewSTS(cfg service.Config) stsv1.STSServer { return &sts{cfg: cfg.WithDefaults()} }

// GetCallerIdentity returns the owner of the access key that the request was made
// with.
func (s *sts) GetCallerIdentity(ctx context.Context, _ *stsv1.GetCallerIdentityRequest) (*stsv1.GetCallerIdentityResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	h := holder(s.cfg, v, service.CallerOf(ctx))
	return &stsv1.GetCallerIdentityResponse{Account: new(h.Account), Arn: new(h.ARN()), UserId: new(h.UserID())}, nil
}

// These are AWS's limits on the duration of sessions, in seconds.
const (
	defaultUserSession = 12 * 3600
	maxRootSession     = 3600
	maxChainedSession  = 3600
)

// GetSessionToken issues temporary credentials for the caller itself.
func (s *sts) GetSessionToken(ctx context.Context, req *stsv1.GetSessionTokenRequest) (*stsv1.GetSessionTokenResponse, error) {
	return service.Change(ctx, s.cfg, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*stsv1.GetSessionTokenResponse], error) {
		h := holder(s.cfg, v, c)
		if h.Session != nil {
			return nil, apierr.New(apierr.KindAccessDenied, "AccessDenied", "Cannot call GetSessionToken with session credentials")
		}
		seconds := cmp.Or(req.GetDurationSeconds(), defaultUserSession)
		session := &statev1.Session{Account: h.Account}
		if h.User == nil {
			// As on AWS, a longer duration is capped without an error.
			seconds = min(seconds, maxRootSession)
		} else {
			session.User, session.PrincipalId = h.User.GetName(), h.User.GetId()
		}
		txn := &statev1.Txn{}
		shown, err := s.secondFactor(v, txn, h, req.SerialNumber, req.TokenCode)
		if err != nil {
			return nil, err
		}
		if shown {
			session.MfaAt = s.cfg.Now().Unix()
		}
		made, err := begin(s.cfg, v, txn, h, session, seconds)
		if err != nil {
			return nil, err
		}
		return service.NewDecision(txn, &stsv1.GetSessionTokenResponse{Credentials: made}), nil
	})
}

const (
	// timeAlphabet holds the characters of idAlphabet in ASCII order, so that times encoded with it sort
	// chronologically (see timeText).
	timeAlphabet = "234567ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	tokenLength  = 256
)

// begin starts the STS session s. The parameter by is the principal that asked for it. begin sets the
// session's ID, expiry and secret, adds the session to txn, and returns its credentials.
func begin(
	cfg service.Config, v *state.View, txn *statev1.Txn, by *identity.Holder, s *statev1.Session, seconds int32,
) (*stsv1.Credentials, error) {
	s.CreatedAt = cfg.Now().Unix()
	s.ExpiresAt = s.CreatedAt + int64(seconds)
	s.Id = "ASIA" + timeText(s.ExpiresAt) + cfg.RandomString(idAlphabet, 9)
	if err := countSession(v, txn, by, s); err != nil {
		return nil, err
	}
	secret, sealed, err := newSecret(cfg, v, s.GetAccount(), s.GetId())
	if err != nil {
		return nil, err
	}
	token := cfg.RandomString(secretAlphabet, tokenLength)
	s.Secret, s.TokenHash = sealed, identity.HashToken(token)

	key := identity.SessionKey(s.GetId())
	txn.Guards = append(txn.Guards, service.GuardAbsent(key))
	txn.Puts = append(txn.Puts, &statev1.Record{Key: key.Proto(), Value: &statev1.Record_Session{Session: proto.CloneOf(s)}})
	return &stsv1.Credentials{
		AccessKeyId: new(s.GetId()), SecretAccessKey: new(secret), SessionToken: new(token), Expiration: date(s.GetExpiresAt()),
	}, nil
}

// timeText encodes a time in seven characters that sort chronologically. The encoding lasts for another
// thousand years.
func timeText(seconds int64) string {
	var b [7]byte
	for i := len(b) - 1; i >= 0; i-- {
		b[i] = timeAlphabet[seconds&31]
		seconds >>= 5
	}
	return string(b[:])
}

func validationError(format string, args ...any) error {
	return apierr.New(apierr.KindInvalid, "ValidationError", format, args...)
}
