package compile

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
)

// Caller is an access key with its owner.
type Caller struct {
	AccessKeyID string
	// Principal is the owner as policies see it.
	Principal policy.Principal
	// Root is true for the root user of an account, which has no identity policies.
	Root bool
	// Session describes temporary credentials. It is nil for a long-term access key.
	Session *Session

	principalID string
	firstDay    int64
	keys        map[string][]SigningKey
}

// SigningKey is a derived SigV4 key, which verifies the signatures for one day, region and service.
type SigningKey = [sha256.Size]byte

// Session holds the data that temporary credentials have in addition to an access key.
type Session struct {
	TokenHash [sha256.Size]byte
	ExpiresAt time.Time
	// IssuedAt is the value of aws:TokenIssueTime.
	IssuedAt string
	// MFAAt is when the user authenticated with MFA, in Unix seconds; 0 means
	// without MFA.
	MFAAt int64
	// Extra holds the session's values for condition keys that have no policy.Key constant.
	Extra map[string][]string
	// Policies are the session policies, evaluated together as one; without any,
	// the session is not limited.
	Policies []NamedPolicy
}

// Principal holds the policies of a user or role.
type Principal struct {
	Policies []NamedPolicy
	// Boundary is the permissions boundary, or nil if there is none.
	Boundary []NamedPolicy
}

// NamedPolicy is one of a caller's policies. The name of a managed policy is its ARN.
type NamedPolicy struct {
	Name    string
	Program *policy.Program
}

// rootPrincipal is the Principal of all root users.
var rootPrincipal = &Principal{}

const daySeconds = 24 * 60 * 60

// SigningKey returns the caller's SigV4 signing key for a region and for the UTC day that contains t. It
// returns nil if the edge has no such key.
func (c *Caller) SigningKey(region string, t time.Time) *SigningKey {
	keys := c.keys[region]
	i := t.Unix()/daySeconds - c.firstDay
	if i < 0 || i >= int64(len(keys)) {
		return nil
	}
	return &keys[i]
}

// Caller returns the owner of an access key, nil if the key is unknown.
func (t *Table) Caller(accessKeyID []byte) *Caller {
	if t == nil {
		return nil
	}
	return t.callers.piece(shardOfBytes(accessKeyID))[string(accessKeyID)]
}

// In returns the caller as seen in a region: its ARNs name that region's partition, such as aws-cn.
func (c *Caller) In(region string) *Caller {
	p := partition.Of(region)
	if p.ID == "aws" {
		return c
	}
	local := *c
	local.Principal.ARN, local.Principal.RoleARN = p.Local(c.Principal.ARN), p.Local(c.Principal.RoleARN)
	return &local
}

// PrincipalOf returns the policies of a caller, nil if they are not known.
func (t *Table) PrincipalOf(c *Caller) *Principal {
	if c.Root {
		return rootPrincipal
	}
	p, _ := t.principals.get(c.principalID)
	return p
}

// NewCaller compiles an access key with its owner.
func NewCaller(m *edgev1.AccessKey) (*Caller, error) {
	c := &Caller{
		AccessKeyID: m.GetId(), principalID: m.GetPrincipalId(), Root: m.GetPrincipalId() == "",
		Principal: policy.Principal{
			Type: policy.PrincipalType(m.GetType()), ARN: m.GetArn(), Account: m.GetAccount(),
			RoleARN: m.GetRoleArn(), UserID: m.GetUserId(), UserName: m.GetUserName(), Tags: m.GetTags(),
		},
		firstDay: int64(m.GetFirstDay()), keys: map[string][]SigningKey{},
	}
	if c.Root != (c.Principal.Type == policy.TypeAccount) {
		return nil, fmt.Errorf("principal id %q is not valid for the type %s", m.GetPrincipalId(), m.GetType())
	}
	switch c.Principal.Type {
	case policy.TypeAccount, policy.TypeUser, policy.TypeAssumedRole:
	default:
		return nil, fmt.Errorf("unknown principal type %q", m.GetType())
	}
	if c.Principal.Account == "" || c.Principal.ARN == "" {
		return nil, errors.New("account and ARN must not be empty")
	}
	for _, r := range m.GetSigningKeys() {
		rest := r.GetKeys()
		if len(rest)%sha256.Size != 0 {
			return nil, fmt.Errorf("signing keys of %s have %d bytes, not a multiple of 32", r.GetRegion(), len(rest))
		}
		for ; len(rest) > 0; rest = rest[sha256.Size:] {
			c.keys[r.GetRegion()] = append(c.keys[r.GetRegion()], SigningKey(rest))
		}
	}
	if s := m.GetSession(); s != nil {
		var err error
		if c.Session, err = compileSession(s); err != nil {
			return nil, err
		}
	}
	return c, nil
}

func compileSession(m *edgev1.AccessSession) (*Session, error) {
	if len(m.GetTokenHash()) != sha256.Size {
		return nil, fmt.Errorf("hash of the session token: %d bytes", len(m.GetTokenHash()))
	}
	s := &Session{
		TokenHash: [sha256.Size]byte(m.GetTokenHash()), ExpiresAt: time.Unix(m.GetExpiresAt(), 0),
		IssuedAt: time.Unix(m.GetIssuedAt(), 0).UTC().Format(time.RFC3339), MFAAt: m.GetMfaAt(),
	}
	if m.GetSourceIdentity() != "" {
		s.Extra = map[string][]string{"aws:sourceidentity": {m.GetSourceIdentity()}}
	}
	var err error
	s.Policies, err = compileNamed(m.GetPolicies())
	return s, err
}

func compilePrincipal(m *edgev1.Principal) (*Principal, error) {
	p := &Principal{}
	var err error
	if p.Policies, err = compileNamed(m.GetPolicies()); err != nil {
		return nil, err
	}
	if m.GetBoundary() != nil {
		p.Boundary, err = compileNamed([]*edgev1.NamedPolicy{m.GetBoundary()})
	}
	return p, err
}

// compileNamed compiles policies that are attached to callers.
func compileNamed(list []*edgev1.NamedPolicy) (out []NamedPolicy, err error) {
	for _, m := range list {
		doc, err := policy.Parse([]byte(m.GetDocument()))
		if err != nil {
			return nil, fmt.Errorf("policy %s: %w", m.GetName(), err)
		}
		program, err := policy.CompileIdentity(doc)
		if err != nil {
			return nil, fmt.Errorf("policy %s: %w", m.GetName(), err)
		}
		out = append(out, NamedPolicy{m.GetName(), program})
	}
	return out, nil
}

// Decide evaluates several policies as if they were one: any Deny wins, then
// any Allow. at is the index of the policy that decided, -1 for none.
func Decide(list []NamedPolicy, r *policy.Request) (v policy.Verdict, at int) {
	return policy.Together(len(list), func(i int) *policy.Program { return list[i].Program }, r)
}

// Names reports whether the stage's policy allows a request through a statement that lists the caller's own
// ARN, rather than its role, its account or "*" (policy.Combination.Named). This is rarely needed, so the
// Program for it is compiled on first use.
func (s *Stage) Names(r *policy.Request) bool {
	return s.Policy != nil && s.named().Eval(r).Effect == policy.Allow
}

func namedProgram(p *policy.Program) func() *policy.Program {
	return func() *policy.Program {
		// Ignore the error. The document has already passed Compile, and CompileNamed accepts every such
		// document.
		named, _ := policy.CompileNamed(p.Document())
		return named
	}
}
