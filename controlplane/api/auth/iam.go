package auth

import (
	"cmp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// entity is a user, role, group, policy or MFA device that an IAM request names or
// creates.
type entity struct {
	arn  string
	tags []*statev1.IamTag
	// boundary is the ARN of the permissions boundary, "" if there is none.
	boundary string
}

// namedResources returns the ARNs of the resources that an IAM or STS request is
// about.
func (w lookup) namedResources(m protoreflect.Message) []string {
	e := w.entity(m)
	if e == nil {
		return []string{"*"}
	}
	all := []string{e.arn}
	// Renaming or moving an entity also needs permission for its new ARN, because
	// policies may refer to that.
	path := text(m, "new_path")
	user := text(m, "new_user_name")
	group := text(m, "new_group_name")
	if path+user+group == "" {
		return all
	}
	if _, oldPath, oldName, ok := identity.SplitARN(e.arn, "group"); ok {
		return append(all, identity.GroupARN(w.Account, cmp.Or(path, oldPath), cmp.Or(group, oldName)))
	}
	_, oldPath, oldName, _ := identity.SplitARN(e.arn, "user")
	return append(all, identity.UserARN(w.Account, cmp.Or(path, oldPath), cmp.Or(user, oldName)))
}

// entity returns the entity that a request refers to, or nil if it refers to no particular entity. A
// request for an inline policy refers to the policy's user, role or group. A user operation that names no
// user refers to the caller.
func (w lookup) entity(m protoreflect.Message) *entity {
	fields := m.Descriptor().Fields()
	path := cmp.Or(text(m, "path"), "/")
	switch {
	case text(m, "instance_profile_name") != "":
		name := text(m, "instance_profile_name")
		p := w.View.Get(identity.NamedKey(statev1.Type_TYPE_INSTANCE_PROFILE, w.Account, name)).GetInstanceProfile()
		return &entity{arn: identity.InstanceProfileARN(w.Account, cmp.Or(p.GetPath(), path), cmp.Or(p.GetName(), name)), tags: p.GetTags()}
	case text(m, "open_id_connect_provider_arn") != "":
		e := &entity{arn: text(m, "open_id_connect_provider_arn")}
		issuer := strings.TrimPrefix(identity.GlobalARN(e.arn), identity.OIDCProviderARN(w.Account, ""))
		e.tags = w.View.Get(state.Key{Type: statev1.Type_TYPE_OIDC_PROVIDER, Account: w.Account, ID: issuer}).GetOidcProvider().GetTags()
		return e
	case text(m, "saml_provider_arn") != "":
		e := &entity{arn: text(m, "saml_provider_arn")}
		name := strings.TrimPrefix(identity.GlobalARN(e.arn), identity.SAMLProviderARN(w.Account, ""))
		e.tags = w.View.Get(state.Key{Type: statev1.Type_TYPE_SAML_PROVIDER, Account: w.Account, ID: name}).GetSamlProvider().GetTags()
		return e
	case text(m, "saml_metadata_document") != "":
		// The request creates a SAML provider.
		return &entity{arn: identity.SAMLProviderARN(w.Account, text(m, "name"))}
	case text(m, "url") != "":
		// The request creates an OpenID Connect provider.
		issuer := strings.TrimSuffix(strings.TrimPrefix(text(m, "url"), "https://"), "/")
		return &entity{arn: identity.OIDCProviderARN(w.Account, issuer)}
	case text(m, "group_name") != "":
		name := text(m, "group_name")
		if g, _ := identity.Group(w.View, w.Account, name); g != nil {
			path = g.GetPath()
		}
		return &entity{arn: identity.GroupARN(w.Account, path, name)}
	case fields.ByName("user_name") != nil:
		name := text(m, "user_name")
		if name == "" {
			name = w.mfaUser(text(m, "serial_number"))
		}
		if name == "" && w.Caller != nil {
			name = w.Caller.User.GetName()
		}
		if name == "" {
			return nil
		}
		if u, _ := identity.User(w.View, w.Account, name); u != nil {
			return &entity{identity.UserARN(w.Account, u.GetPath(), name), u.GetTags(), u.GetPermissions().GetBoundary()}
		}
		return &entity{arn: identity.UserARN(w.Account, path, name)}
	case text(m, "role_name") != "":
		name := text(m, "role_name")
		if r, _ := identity.Role(w.View, w.Account, name); r != nil {
			return &entity{identity.RoleARN(w.Account, r.GetPath(), name), r.GetTags(), r.GetPermissions().GetBoundary()}
		}
		return &entity{arn: identity.RoleARN(w.Account, path, name)}
	case text(m, "policy_name") != "":
		return &entity{arn: identity.PolicyARN(w.Account, path, text(m, "policy_name"))}
	case text(m, "policy_arn") != "":
		return &entity{
			arn:  text(m, "policy_arn"),
			tags: identity.ManagedPolicy(w.View, identity.GlobalARN(text(m, "policy_arn"))).GetTags(),
		}
	case text(m, "virtual_mfa_device_name") != "":
		return &entity{arn: identity.MFADeviceARN(w.Account, path, text(m, "virtual_mfa_device_name"))}
	case text(m, "role_arn") != "":
		return &entity{arn: text(m, "role_arn")}
	case text(m, "serial_number") != "":
		d, _ := identity.MFADevice(w.View, identity.GlobalARN(text(m, "serial_number")))
		return &entity{arn: text(m, "serial_number"), tags: d.GetTags()}
	}
	return nil
}

// mfaUser returns the name of the user to whom an MFA device is assigned, or "". It is needed for
// GetMFADevice, whose request names only the device.
func (w lookup) mfaUser(serial string) string {
	if serial == "" {
		return ""
	}
	d, _ := identity.MFADevice(w.View, identity.GlobalARN(serial))
	if d.GetUserId() == "" {
		return ""
	}
	for r := range w.View.List(statev1.Type_TYPE_USER, w.Account, "", "") {
		if u := r.GetUser(); u.GetId() == d.GetUserId() {
			return u.GetName()
		}
	}
	return ""
}

// text returns the value of a string field, or "" if the field does not exist or is
// not set.
func text(m protoreflect.Message, field protoreflect.Name) string {
	f := m.Descriptor().Fields().ByName(field)
	if f == nil || f.Kind() != protoreflect.StringKind || f.IsList() || !m.Has(f) {
		return ""
	}
	return m.Get(f).String()
}
