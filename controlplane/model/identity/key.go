package identity

import (
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// AccountKey is the key of an account's own record.
func AccountKey(account string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_IAM_ACCOUNT, Account: account, ID: "account"}
}

// AliasKey is the key of an account's alias.
func AliasKey(alias string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_ACCOUNT_ALIAS, ID: alias}
}

// NamedKey is the key of a user, role, group or managed policy. Names that differ
// only in case have the same key.
func NamedKey(t statev1.Type, account, name string) state.Key {
	return state.Key{Type: t, Account: account, ID: strings.ToLower(name)}
}

// AccessKeyKey is the key of a long-term access key.
func AccessKeyKey(id string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_ACCESS_KEY, ID: id}
}

// SessionKey is the key of temporary credentials.
func SessionKey(id string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_SESSION, ID: id}
}

// SessionCountKey is the key of the record that counts the sessions begun by one
// principal, identified by Holder.ID.
func SessionCountKey(begunBy string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_SESSION_COUNT, ID: begunBy}
}

// User returns the user with exactly this name, and its record, or nil if there is
// none.
func User(v *state.View, account, name string) (*statev1.User, *statev1.Record) {
	r := v.Get(NamedKey(statev1.Type_TYPE_USER, account, name))
	if u := r.GetUser(); u != nil && u.GetName() == name {
		return u, r
	}
	return nil, nil
}

// Role is like User, for roles.
func Role(v *state.View, account, name string) (*statev1.Role, *statev1.Record) {
	r := v.Get(NamedKey(statev1.Type_TYPE_ROLE, account, name))
	if role := r.GetRole(); role != nil && role.GetName() == name {
		return role, r
	}
	return nil, nil
}

// Group is like User, for groups.
func Group(v *state.View, account, name string) (*statev1.Group, *statev1.Record) {
	r := v.Get(NamedKey(statev1.Type_TYPE_GROUP, account, name))
	if g := r.GetGroup(); g != nil && g.GetName() == name {
		return g, r
	}
	return nil, nil
}

// MFADeviceKey is the key of an MFA device. It contains the path, because devices
// with different paths may have the same name.
func MFADeviceKey(account, path, name string) state.Key {
	return NamedKey(statev1.Type_TYPE_MFA_DEVICE, account, path+name)
}

// MFADevice returns the device with exactly this serial number, and its record, or
// nil if there is none.
func MFADevice(v *state.View, serial string) (*statev1.MfaDevice, *statev1.Record) {
	account, path, name, ok := SplitARN(serial, "mfa")
	if !ok {
		return nil, nil
	}
	r := v.Get(MFADeviceKey(account, path, name))
	if d := r.GetMfaDevice(); d != nil && d.GetName() == name && d.GetPath() == path {
		return d, r
	}
	return nil, nil
}

// Operator returns the ID of the account that operates the cluster, which is the first account that was
// created, or "" if there is none yet. Only identities of this account can be granted operations that
// affect all accounts.
func Operator(v *state.View) string {
	account, first := "", uint64(0)
	for r := range v.All(statev1.Type_TYPE_IAM_ACCOUNT) {
		if first == 0 || r.GetCreateIndex() < first {
			account, first = r.GetKey().GetAccount(), r.GetCreateIndex()
		}
	}
	return account
}
