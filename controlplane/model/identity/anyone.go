package identity

import (
	"crypto/sha256"
	"encoding/base32"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// anyone is the name of the user that Anyone returns.
const anyone = "postern"

// Anyone is the caller of whom a cluster that verifies no signatures knows nothing but the
// account: a user with all rights. It is not the root user, because that one can't assume
// roles, as clients are often configured to do first. It has no record.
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

// derivedID returns the unique id of something that has no record.
func derivedID(prefix, arn string) string {
	sum := sha256.Sum256([]byte(arn))
	return prefix + base32.StdEncoding.EncodeToString(sum[:])[:17]
}
