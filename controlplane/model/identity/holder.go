package identity

import (
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Status says whether an access key is valid.
type Status int

const (
	// Unknown means that the key does not exist, or that its owner was deleted.
	Unknown Status = iota
	// Active means that the key is valid.
	Active
	// Inactive means that the key was deactivated.
	Inactive
	// Expired means that the key belongs to a session that has expired.
	Expired
)

// Holder is the owner of an access key: a user, a root user or a role session.
type Holder struct {
	AccessKeyID string
	Account     string
	// At most one of User and Role is set. Neither is set for the root user.
	User *statev1.User
	Role *statev1.Role
	// Session is set for temporary credentials, including those of users and of the
	// root user.
	Session *statev1.Session
	Sealed  *statev1.Sealed
	// IssuedAt is when the credentials were created.
	IssuedAt time.Time
	// Partition is the partition of the holder's ARNs. The zero value means "aws".
	Partition partition.Partition
}

// In returns the holder with the partition of the given region.
func (h *Holder) In(region string) *Holder {
	p := partition.Of(region)
	if p.ID == "aws" {
		return h
	}
	local := *h
	local.Partition = p
	return &local
}

// IsAccessKeyID reports whether id looks like an access key id. Clients may send
// other values in its place, such as an account id.
func IsAccessKeyID(id string) bool {
	return len(id) == 20 && (strings.HasPrefix(id, "AKIA") || strings.HasPrefix(id, "ASIA"))
}

// Find returns the holder of an access key, and whether the key is valid at the
// given time. The Holder is nil if and only if the key is Unknown.
func Find(v *state.View, accessKeyID string, now time.Time) (*Holder, Status) {
	switch {
	case strings.HasPrefix(accessKeyID, "AKIA"):
		return findKey(v, accessKeyID)
	case strings.HasPrefix(accessKeyID, "ASIA"):
		return findSession(v, accessKeyID, now)
	case IsServiceRole(accessKeyID):
		return findServiceRole(v, accessKeyID, now)
	}
	return nil, Unknown
}

func findKey(v *state.View, id string) (*Holder, Status) {
	k := v.Get(AccessKeyKey(id)).GetAccessKey()
	if k == nil {
		return nil, Unknown
	}
	h := &Holder{AccessKeyID: id, Account: k.GetAccount(), Sealed: k.GetSecret(), IssuedAt: time.Unix(k.GetCreatedAt(), 0)}
	if k.GetUser() != "" {
		if h.User, _ = User(v, k.GetAccount(), k.GetUser()); h.User == nil {
			return nil, Unknown
		}
	}
	if k.GetInactive() {
		return h, Inactive
	}
	return h, Active
}

func findSession(v *state.View, id string, now time.Time) (*Holder, Status) {
	s := v.Get(SessionKey(id)).GetSession()
	if s == nil {
		return nil, Unknown
	}
	h := &Holder{AccessKeyID: id, Account: s.GetAccount(), Session: s, Sealed: s.GetSecret(), IssuedAt: time.Unix(s.GetCreatedAt(), 0)}
	switch {
	case s.GetRole() != "":
		if h.Role, _ = Role(v, s.GetAccount(), s.GetRole()); h.Role.GetId() != s.GetPrincipalId() {
			return nil, Unknown
		}
	case s.GetUser() == anyone && s.GetPrincipalId() == Anyone(s.GetAccount()).ID():
		h.User = Anyone(s.GetAccount()).User
	case s.GetUser() != "":
		if h.User, _ = User(v, s.GetAccount(), s.GetUser()); h.User.GetId() != s.GetPrincipalId() {
			return nil, Unknown
		}
	}
	if now.Unix() >= s.GetExpiresAt() {
		return h, Expired
	}
	return h, Active
}

// Root is the root user of an account.
func Root(account string) *Holder { return &Holder{Account: account} }

// ARN names the holder: the root user, the user, or the session of the role.
func (h *Holder) ARN() string { return h.Partition.Local(h.arn()) }

func (h *Holder) arn() string {
	switch {
	case h.Role != nil:
		return SessionARN(h.Account, h.Role.GetName(), h.Session.GetName())
	case h.User != nil:
		return UserARN(h.Account, h.User.GetPath(), h.User.GetName())
	}
	return RootARN(h.Account)
}

// UserID is the value of aws:userid: AIDA… for a user, AROA…:SESSION for a role
// session, and the account id for the root user.
func (h *Holder) UserID() string {
	if h.Role != nil {
		return h.ID() + ":" + h.Session.GetName()
	}
	return h.ID()
}

// ID is the unique id of the user or role, or the account id for the root user.
func (h *Holder) ID() string {
	switch {
	case h.Role != nil:
		return h.Role.GetId()
	case h.User != nil:
		return h.User.GetId()
	}
	return h.Account
}

// Principal returns the holder as policies see it, with tags. Session tags take
// precedence over the role's tags.
func (h *Holder) Principal() *policy.Principal {
	p := &policy.Principal{ARN: h.ARN(), Account: h.Account, UserID: h.UserID(), Tags: map[string]string{}}
	var tags []*statev1.IamTag
	switch {
	case h.Role != nil:
		p.Type = policy.TypeAssumedRole
		p.RoleARN = h.Partition.Local(RoleARN(h.Account, h.Role.GetPath(), h.Role.GetName()))
		tags = append(tags, h.Role.GetTags()...)
	case h.User != nil:
		p.Type, p.UserName = policy.TypeUser, h.User.GetName()
		tags = append(tags, h.User.GetTags()...)
	default:
		p.Type = policy.TypeAccount
	}
	for _, t := range append(tags, h.Session.GetTags()...) {
		p.Tags[strings.ToLower(t.GetKey())] = t.GetValue()
	}
	return p
}

// Describe sets h as the principal of the policy request r. It also sets the condition keys that describe
// the principal, as of r.Time.
func (h *Holder) Describe(r *policy.Request) {
	r.SetPrincipal(h.Principal())
	if h.Session == nil {
		return
	}
	r.Set(policy.KeyTokenIssueTime, h.IssuedAt.UTC().Format(time.RFC3339))
	r.SetMultiFactorAuth(h.Session.GetMfaAt())
	if h.IsExecutionRole() {
		r.SetContext("lambda:SourceFunctionArn", h.Function())
	}
	if id := h.Session.GetSourceIdentity(); id != "" {
		r.SetContext("aws:SourceIdentity", id)
	}
}

// Function returns the ARN of the Lambda function whose code holds the credentials, or "". The credentials are those
// of the function's execution role, or of another role that the function has assumed.
func (h *Holder) Function() string {
	if h.IsExecutionRole() {
		return h.Session.GetBegunBy()
	}
	return h.Session.GetAssumedByFunction()
}

// IsExecutionRole reports whether Lambda has issued the credentials to a function.
func (h *Holder) IsExecutionRole() bool {
	return strings.Contains(h.Session.GetBegunBy(), ":function:")
}
