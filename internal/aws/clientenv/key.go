package clientenv

import (
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/posternhq/postern/internal/pattern"
)

// keyVariables lists the spellings of an access key in variables, beginning with today's. The first name of each is the key's ID.
var keyVariables = [][]string{
	{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN", "AWS_CREDENTIAL_EXPIRATION"},
	{"AWS_ACCESS_KEY", "AWS_SECRET_KEY"},
	{"AMAZON_ACCESS_KEY_ID", "AMAZON_SECRET_ACCESS_KEY", "AMAZON_SESSION_TOKEN"},
	{"EC2_ACCESS_KEY", "EC2_SECRET_KEY", "EC2_SECURITY_TOKEN"},
}

// DeleteKey deletes the access key and the session, also under their older names.
func (e Variables) DeleteKey() { e.Delete(slices.Concat(keyVariables...)...) }

// replaceKey deletes the keys that may be AWS's, and sets another key unless that key is empty.
func (e Variables) replaceKey(key aws.Credentials) {
	for i, names := range keyVariables {
		if i == 0 || !isEmulatorKey(e[names[0]]) {
			e.Delete(names...)
		}
	}
	if key.AccessKeyID != "" {
		e.SetKey(key)
	}
}

// SetKey sets the variables of an access key.
func (e Variables) SetKey(key aws.Credentials) {
	e["AWS_ACCESS_KEY_ID"] = key.AccessKeyID
	e["AWS_SECRET_ACCESS_KEY"] = key.SecretAccessKey
	if key.SessionToken != "" {
		e["AWS_SESSION_TOKEN"] = key.SessionToken
	}
}

// awsKeyID matches the text of every access key ID that AWS issues, even with quotes or spaces around it.
var awsKeyID = pattern.Lazy(`AKIA|ASIA|[A-Z0-9]{16}`)

// isEmulatorKey reports whether an ID cannot be that of an AWS key, such as minioadmin.
func isEmulatorKey(id string) bool { return id != "" && !awsKeyID().MatchString(id) }

// safeKey returns the key if it is the cluster's or an emulator's, and else a made-up key.
func (c Cluster) safeKey(key aws.Credentials) (safe aws.Credentials, isKnown bool, err error) {
	id := key.AccessKeyID
	switch {
	case id == PlaceholderKey || len(id) == 12 && strings.Trim(id, "0123456789") == "":
		// A cluster without authentication takes an account's ID as its key. The secret may be left over from a real key.
		return aws.Credentials{AccessKeyID: id, SecretAccessKey: PlaceholderKey}, true, nil
	case isEmulatorKey(id):
		return key, true, nil
	case c.Knows != nil && id != "":
		if isKnown, err = c.Knows(key); isKnown || err != nil {
			return key, isKnown, err
		}
	}
	return aws.Credentials{AccessKeyID: PlaceholderKey, SecretAccessKey: PlaceholderKey}, false, nil
}

// keyOf returns the access key among the settings of a profile.
func keyOf(settings map[string]string) aws.Credentials {
	return aws.Credentials{
		AccessKeyID:     settings["aws_access_key_id"],
		SecretAccessKey: settings["aws_secret_access_key"],
		SessionToken:    settings["aws_session_token"],
	}
}

// programKey returns the key for a program's variables, where SDKs look before their files. selected is the copy of the selected
// profile, or nil. The result is empty if that profile assumes a role of the cluster, whose session the SDK must renew, or if
// AWS_PROFILE still names it, because the SDK for JavaScript warns about both variables together.
func (c Cluster) programKey(env Variables, selected map[string]string) (aws.Credentials, error) {
	if env["AWS_ACCESS_KEY_ID"] == "" && selected != nil {
		if selected["role_arn"] != "" || env["AWS_PROFILE"] != "" {
			return aws.Credentials{}, nil
		}
		return keyOf(selected), nil
	}
	key, _, err := c.safeKey(aws.Credentials{
		AccessKeyID:     env["AWS_ACCESS_KEY_ID"],
		SecretAccessKey: env["AWS_SECRET_ACCESS_KEY"],
		SessionToken:    env["AWS_SESSION_TOKEN"],
	})
	return key, err
}
