package identity

import (
	"crypto/sha256"
	"encoding/base32"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// anyone is the name of the user that Anyone returns.
const anyone = "postern"

// Anyone returns the default caller of an account in a cluster that verifies no signatures. It is a user
// with all permissions and without a record. It is not the root user, because the root user cannot assume
// roles, and clients are often configured to assume a role first.
func Anyone(account string) *Holder {
	arn := UserARN(account, "/", anyone)
	return &Holder{Account: account, User: &statev1.User{
		Name: anyone, Path: "/", Id: derivedID("AIDA", arn),
		Permissions: &statev1.Permissions{Attached: []string{PolicyARN("aws", "/", "AdministratorAccess")}},
	}}
}

// IsAnyone reports whether the holder is the one that Anyone returns, or a session of it.
func (h *Holder) IsAnyone() bool {
	return h.User != nil && h.User.GetId() == Anyone(h.Account).User.GetId()
}

// derivedID returns the unique ID of an identity that has no record.
func derivedID(prefix, arn string) string {
	sum := sha256.Sum256([]byte(arn))
	return prefix + base32.StdEncoding.EncodeToString(sum[:])[:17]
}
