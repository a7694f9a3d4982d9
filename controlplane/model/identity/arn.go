package identity

import "strings"

// These functions build the ARNs of IAM and STS resources. A path begins and ends
// with a slash.

// RootARN is the ARN of an account and of its root user.
func RootARN(account string) string { return "arn:aws:iam::" + account + ":root" }

// UserARN is the ARN of a user.
func UserARN(account, path, name string) string {
	return "arn:aws:iam::" + account + ":user" + path + name
}

// RoleARN is the ARN of a role.
func RoleARN(account, path, name string) string {
	return "arn:aws:iam::" + account + ":role" + path + name
}

// GroupARN is the ARN of a group.
func GroupARN(account, path, name string) string {
	return "arn:aws:iam::" + account + ":group" + path + name
}

// PolicyARN is the ARN of a managed policy. AWS's own managed policies have the
// account "aws".
func PolicyARN(account, path, name string) string {
	return "arn:aws:iam::" + account + ":policy" + path + name
}

// InstanceProfileARN is the ARN of an instance profile.
func InstanceProfileARN(account, path, name string) string {
	return "arn:aws:iam::" + account + ":instance-profile" + path + name
}

// OIDCProviderARN is the ARN of an identity provider with this URL, without https://.
func OIDCProviderARN(account, url string) string {
	return "arn:aws:iam::" + account + ":oidc-provider/" + url
}

// SAMLProviderARN is the ARN of a SAML provider.
func SAMLProviderARN(account, name string) string {
	return "arn:aws:iam::" + account + ":saml-provider/" + name
}

// MFADeviceARN is the ARN of a virtual MFA device, which is its serial number.
func MFADeviceARN(account, path, name string) string {
	return "arn:aws:iam::" + account + ":mfa" + path + name
}

// SessionARN is the ARN of a role session. It does not contain the role's path.
func SessionARN(account, role, session string) string {
	return "arn:aws:sts::" + account + ":assumed-role/" + role + "/" + session
}

// SplitARN splits the ARN of a user, role, group, managed policy or MFA device. kind is the expected
// resource type, such as "user" or "mfa". ok is false if the ARN has a different type.
func SplitARN(arn, kind string) (account, path, name string, ok bool) {
	rest, ok := strings.CutPrefix(arn, "arn:aws:iam::")
	if !ok {
		return "", "", "", false
	}
	account, rest, ok = strings.Cut(rest, ":"+kind+"/")
	if !ok || account == "" || strings.Contains(account, ":") {
		return "", "", "", false
	}
	slash := strings.LastIndexByte(rest, '/') + 1
	path, name = "/"+rest[:slash], rest[slash:]
	return account, path, name, name != ""
}
