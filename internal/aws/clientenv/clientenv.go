// Package clientenv builds the environment of the programs that Postern starts. Their AWS clients call the cluster, and get no
// credentials that the cluster does not know. The endpoint alone would not be enough, because older SDKs ignore it.
package clientenv

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/posternhq/postern/internal/file/ownfolder"
)

const (
	// PlaceholderKey is the access key of the default account on a cluster without authentication, and the secret of made-up keys.
	PlaceholderKey = "test"
	// DefaultRegion is the region of a program whose user has selected none.
	DefaultRegion = "us-west-2"
)

// Cluster describes the cluster that the programs call.
type Cluster struct {
	// URLs lists the addresses of the API. AWS clients use the first.
	URLs []string
	// CAFile contains the CA of an https URL, or is empty.
	CAFile string
	// Knows reports whether an access key belongs to the cluster. If it is nil, the cluster knows no key.
	Knows func(aws.Credentials) (bool, error)
	// ProcessKey returns the key from the credential_process of the selected profile. It may be nil.
	ProcessKey func() aws.Credentials
}

// Environment is the environment for programs. Close removes the files to which it refers.
type Environment struct {
	Variables Variables
	folder    *ownfolder.Folder
}

// Close removes the copies of the user's profiles.
func (e *Environment) Close() error {
	if e.folder == nil {
		return nil
	}
	return e.folder.Remove()
}

// New derives an environment from the user's. The user's profiles are copied, with made-up keys in place of foreign credentials.
func New(user []string, c Cluster) (*Environment, error) {
	env := Parse(user)
	profiles, isSelectedKnown, err := c.copyProfiles(env)
	if err != nil {
		return nil, err
	}
	key := aws.Credentials{
		AccessKeyID:     env["AWS_ACCESS_KEY_ID"],
		SecretAccessKey: env["AWS_SECRET_ACCESS_KEY"],
		SessionToken:    env["AWS_SESSION_TOKEN"],
	}
	env.DeleteKey()
	// A key in the variables would take precedence over the profiles.
	if key.AccessKeyID != "" || len(profiles) == 0 {
		if key, _, err = c.safeKey(key); err != nil {
			return nil, err
		}
		env.SetKey(key)
	}
	if !isSelectedKnown {
		delete(env, "AWS_PROFILE")
		delete(env, "AWS_DEFAULT_PROFILE")
	}
	if env.Region() != "" || profiles[env.Profile()]["region"] == "" {
		env.SetRegion(cmp.Or(env.Region(), DefaultRegion))
	}
	e := &Environment{Variables: env}
	configFile, credentialsFile, err := e.writeProfiles(profiles)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("copy the AWS profiles for the program: %w", err), e.Close())
	}
	aliases := c.ownEndpoints(env)
	env.Redirect(c.URLs[0], configFile, credentialsFile)
	maps.Copy(env, aliases)
	env["POSTERN_API"] = strings.Join(c.URLs, ",")
	if c.CAFile != "" {
		// The program may change its directory.
		env["AWS_CA_BUNDLE"], _ = filepath.Abs(c.CAFile)
	}
	return e, nil
}

// SetKey sets the variables of an access key.
func (e Variables) SetKey(key aws.Credentials) {
	e["AWS_ACCESS_KEY_ID"] = key.AccessKeyID
	e["AWS_SECRET_ACCESS_KEY"] = key.SecretAccessKey
	if key.SessionToken != "" {
		e["AWS_SESSION_TOKEN"] = key.SessionToken
	}
}

// SetRegion sets both variables of the region, because each tool reads only one of them.
func (e Variables) SetRegion(region string) {
	e["AWS_REGION"] = region
	e["AWS_DEFAULT_REGION"] = region
}

// safeKey returns the key if it means something to the cluster, and else a made-up one.
func (c Cluster) safeKey(key aws.Credentials) (safe aws.Credentials, isKnown bool, err error) {
	id := key.AccessKeyID
	switch {
	case id == PlaceholderKey || len(id) == 12 && strings.Trim(id, "0123456789") == "":
		// A cluster without authentication takes an account's ID as its key.
		return aws.Credentials{AccessKeyID: id, SecretAccessKey: PlaceholderKey}, true, nil
	case c.Knows != nil && (strings.HasPrefix(id, "AKIA") || strings.HasPrefix(id, "ASIA")):
		if isKnown, err = c.Knows(key); isKnown || err != nil {
			return key, isKnown, err
		}
	}
	return aws.Credentials{AccessKeyID: PlaceholderKey, SecretAccessKey: PlaceholderKey}, false, nil
}

// harmlessSettings lists the settings of a profile that are copied. Any other setting could be a secret, or a source of credentials.
var harmlessSettings = []string{
	"region", "output", "cli_pager", "cli_binary_format", "cli_timestamp_format", "retry_mode", "max_attempts", "ca_bundle",
}

// roleSettings lists the settings of a profile that assumes a role with the credentials of another profile.
var roleSettings = []string{"role_arn", "source_profile", "external_id", "role_session_name", "duration_seconds", "mfa_serial"}

// copyProfiles returns the user's profiles without foreign credentials. A selected profile that the cluster does not know takes the
// place of the default profile.
func (c Cluster) copyProfiles(env Variables) (copies Profiles, isSelectedKnown bool, err error) {
	profiles := env.ReadProfiles()
	copies = Profiles{}
	known := map[string]bool{}
	for name, settings := range profiles {
		key := aws.Credentials{
			AccessKeyID:     settings["aws_access_key_id"],
			SecretAccessKey: settings["aws_secret_access_key"],
			SessionToken:    settings["aws_session_token"],
		}
		if name == env.Profile() && !key.HasKeys() && settings["credential_process"] != "" && c.ProcessKey != nil {
			key = c.ProcessKey()
		}
		if key, known[name], err = c.safeKey(key); err != nil {
			return nil, false, err
		}
		copies[name] = map[string]string{
			"aws_access_key_id":     key.AccessKeyID,
			"aws_secret_access_key": key.SecretAccessKey,
			"aws_session_token":     key.SessionToken,
		}
		copySettings(copies[name], settings, harmlessSettings)
	}
	// Each round adds one more link of a chain of roles.
	for range profiles {
		for name, settings := range profiles {
			if source := settings["source_profile"]; known[source] {
				if source != name {
					maps.DeleteFunc(copies[name], func(setting, _ string) bool { return strings.HasPrefix(setting, "aws_") })
				}
				copySettings(copies[name], settings, roleSettings)
				known[name] = true
			}
		}
	}
	selected := env.Profile()
	if !known[selected] && len(copies) > 0 {
		copies[defaultProfile] = map[string]string{"aws_access_key_id": PlaceholderKey, "aws_secret_access_key": PlaceholderKey}
		copySettings(copies[defaultProfile], profiles[selected], harmlessSettings)
	}
	return copies, known[selected], nil
}

func copySettings(to, from map[string]string, names []string) {
	for _, name := range names {
		to[name] = from[name]
	}
}

// writeProfiles writes AWS's two files to a private directory.
func (e *Environment) writeProfiles(profiles Profiles) (configFile, credentialsFile string, err error) {
	if len(profiles) == 0 {
		return os.DevNull, os.DevNull, nil
	}
	var config, credentials []byte
	for _, name := range slices.Sorted(maps.Keys(profiles)) {
		config = fmt.Appendf(config, "%s\n", ConfigHeader(name))
		credentials = fmt.Appendf(credentials, "[%s]\n", name)
		for _, setting := range slices.Sorted(maps.Keys(profiles[name])) {
			switch value := profiles[name][setting]; {
			case value == "":
			case strings.HasPrefix(setting, "aws_"):
				credentials = fmt.Appendf(credentials, "%s = %s\n", setting, value)
			default:
				config = fmt.Appendf(config, "%s = %s\n", setting, value)
			}
		}
	}
	if e.folder, err = ownfolder.New("postern-profiles-"); err != nil {
		return "", "", err
	}
	configFile = filepath.Join(e.folder.Path, "config")
	credentialsFile = filepath.Join(e.folder.Path, "credentials")
	return configFile, credentialsFile, errors.Join(os.WriteFile(configFile, config, 0o600), os.WriteFile(credentialsFile, credentials, 0o600))
}

// ownEndpoints returns the endpoints of single services that lead to the cluster too. For example, S3 Control needs the name localhost.
func (c Cluster) ownEndpoints(env Variables) Variables {
	own := Variables{}
	for name, value := range env {
		if strings.HasPrefix(name, "AWS_ENDPOINT_URL_") && server(value) == server(c.URLs[0]) {
			own[name] = value
		}
	}
	return own
}

// server returns the host and the port of a URL, with one spelling for loopback.
func server(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return text
	}
	if address, _ := netip.ParseAddr(u.Hostname()); address.IsLoopback() {
		return "localhost:" + u.Port()
	}
	return u.Host
}
