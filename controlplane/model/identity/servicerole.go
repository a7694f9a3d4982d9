package identity

import (
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// This file lets a service inside the cluster, such as CloudFormation, act as an IAM role without a stored
// session. The service's calls carry a special name for the role in place of an access key ID. That name
// has no secret, so no client can sign with it. It does not expire, and is valid on every node while the
// role exists.

// serviceKeyPrefix is the prefix of the name that identifies a service's role. It is followed by the
// account, the role's name and ID, and the session's name, separated by colons.
const serviceKeyPrefix = "service-role:"

// ServiceRole is a request of an AWS service to assume a role.
type ServiceRole struct {
	// Service is the service's principal, such as cloudformation.amazonaws.com.
	Service string
	// Session is the name of the role session, which is part of the session's ARN.
	Session string
	// Account and Region say on whose behalf and where the service acts.
	Account, Region string
	// ARN is the ARN of the role.
	ARN string
	// OmitsSource is true if the service does not set aws:SourceAccount, so that a trust policy which
	// requires the key does not match.
	OmitsSource bool
}

// Assume returns the identity that the service has while it uses the role. It returns nil unless the role
// exists in the account and its trust policy allows the service to assume it.
func (s ServiceRole) Assume(v *state.View, now time.Time) *Holder {
	global := GlobalARN(s.ARN)
	account, path, name, ok := SplitARN(global, "role")
	if !ok || account != s.Account || partition.Of(s.Region).Local(global) != s.ARN {
		return nil
	}
	role, _ := Role(v, account, name)
	if role == nil || role.GetPath() != path || !s.isTrusted(role, now) {
		return nil
	}
	key := serviceKeyPrefix + strings.Join([]string{account, role.GetName(), role.GetId(), s.Session}, ":")
	h, _ := findServiceRole(v, key, now)
	return h.In(s.Region)
}

func (s ServiceRole) isTrusted(role *statev1.Role, now time.Time) bool {
	document, err := policy.ParseTrust([]byte(role.GetTrustPolicy()))
	if err != nil {
		return false
	}
	trust, err := policy.CompileForService(document, s.Service)
	if err != nil {
		return false
	}
	r := &policy.Request{Action: "sts:AssumeRole", Resource: []byte(s.ARN), Time: now}
	r.SetContext("aws:PrincipalServiceName", s.Service)
	r.SetContext("aws:PrincipalIsAWSService", "true")
	if !s.OmitsSource {
		r.SetContext("aws:SourceAccount", s.Account)
	}
	r.SetContext("aws:RequestedRegion", s.Region)
	r.SetContext("sts:RoleSessionName", s.Session)
	return trust.Eval(r).Effect == policy.Allow
}

// IsServiceRole reports whether an access key ID is the special name that ServiceRole.Assume gives to a
// service that acts as a role.
func IsServiceRole(accessKeyID string) bool { return strings.HasPrefix(accessKeyID, serviceKeyPrefix) }

func findServiceRole(v *state.View, key string, now time.Time) (*Holder, Status) {
	parts := strings.Split(strings.TrimPrefix(key, serviceKeyPrefix), ":")
	if len(parts) != 4 {
		return nil, Unknown
	}
	session := &statev1.Session{Account: parts[0], Role: parts[1], PrincipalId: parts[2], Name: parts[3]}
	role, _ := Role(v, session.GetAccount(), session.GetRole())
	if role == nil || role.GetId() != session.GetPrincipalId() {
		return nil, Unknown
	}
	// Leave the session without a token hash. TokenIs then rejects every token, so no outside request can
	// use this identity.
	return &Holder{AccessKeyID: key, Account: session.GetAccount(), Role: role, Session: session, IssuedAt: now}, Active
}
