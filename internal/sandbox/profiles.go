package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/pattern"
)

const (
	// placeholderKey is the access key of the default account, and every secret key.
	placeholderKey = clientenv.PlaceholderKey
	defaultRegion  = clientenv.DefaultRegion
)

// profile is all that the command learns about one of the user's profiles. Each field may be empty.
type profile struct {
	account, region string
	// assumedAccount applies if the profile's settings do not show its account.
	assumedAccount string
}

// key returns an access key of the profile's account. A cluster without authentication takes an account's ID as its key.
func (p profile) key() string { return cmp.Or(p.account, p.assumedAccount, placeholderKey) }

// profiles maps names to profiles.
type profiles map[string]profile

func (p profiles) shareAccount() bool {
	for _, other := range p {
		if other.account != p["default"].account {
			return false
		}
	}
	return true
}

func (l *layout) configFile() string { return l.path("home", ".aws", "config") }

func (l *layout) credentialsFile() string { return l.path("home", ".aws", "credentials") }

// readProfiles reads the profiles that an environment leads to. The result contains the default profile and the selected
// one, and every profile has a region.
func (l *layout) readProfiles(env environment) profiles {
	found := env.ReadProfiles()
	if found["default"] == nil {
		found["default"] = found[env.Profile()]
	}
	all := profiles{}
	for _, name := range append(slices.Collect(maps.Keys(found)), env.Profile()) {
		all[name] = profile{
			account: accountOf(found, name),
			region:  cmp.Or(found[name]["region"], env.Region(), found["default"]["region"], l.Region, defaultRegion),

			assumedAccount: l.Account,
		}
	}
	return all
}

// insertKeys gives each profile in a project's own file of credentials the key of its account, in place of placeholderKey.
func (p profiles) insertKeys(text string) string {
	var edited strings.Builder
	var current profile
	for line := range strings.Lines(text) {
		if name, isHeader := clientenv.ParseHeader(line); isHeader {
			current = p[name]
		}
		if name, value := clientenv.ParseSetting(line); name == "aws_access_key_id" && value == placeholderKey {
			line = strings.Replace(line, placeholderKey, current.key(), 1)
		}
		edited.WriteString(line)
	}
	return edited.String()
}

// accountSettings lists the settings that can contain a profile's account, the most reliable first. Granted and
// saml2aws write two of them.
var accountSettings = []string{
	"role_arn", "sso_account_id", "aws_account_id", "login_session", "granted_sso_account_id", "x_principal_arn",
	"credential_process", "mfa_serial",
}

var accountID = pattern.Lazy(`(?:^|::|[\s="'])(\d{12})\b`)

// accountOf returns the account of a profile, or "".
func accountOf(s clientenv.Profiles, name string) string {
	// A process such as aws-vault exec prod --json returns the credentials of another profile.
	arguments := strings.Fields(strings.ReplaceAll(s[name]["credential_process"], "=", " "))
	for _, source := range append([]string{name}, arguments...) {
		for _, setting := range accountSettings {
			if match := accountID().FindStringSubmatch(s[source][setting]); match != nil {
				return match[1]
			}
		}
	}
	return ""
}

// addProfiles appends profiles with made-up keys to AWS's two files. Those that exist, perhaps because the command has
// created them, stay as they are.
func (l *layout) addProfiles(ctx context.Context, all profiles) error {
	unlock, err := l.lock(ctx, "profiles")
	if err != nil {
		return err
	}
	defer unlock()
	existing := l.ownFiles().ReadProfiles()
	var config, credentials strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if existing[name] != nil {
			continue
		}
		p := all[name]
		fmt.Fprintf(&config, "\n%s\nregion = %s\nendpoint_url = %s\n", clientenv.ConfigHeader(name), p.region, l.Endpoint)
		fmt.Fprintf(&credentials, "\n[%s]\naws_access_key_id = %s\naws_secret_access_key = %s\n", name, p.key(), placeholderKey)
		if p.account != "" {
			fmt.Fprintf(&config, "aws_account_id = %s\n", p.account)
		}
	}
	return errors.Join(appendFile(l.configFile(), config.String()), appendFile(l.credentialsFile(), credentials.String()))
}

// ownFiles returns the variables that select the sandbox's profiles.
func (l *layout) ownFiles() environment {
	return environment{"AWS_CONFIG_FILE": l.configFile(), "AWS_SHARED_CREDENTIALS_FILE": l.credentialsFile()}
}

func appendFile(name, text string) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(text)
	return errors.Join(err, file.Close())
}

// useProfile creates a profile that the project names, unless it exists. It records the profile if its account is unknown.
func (l *layout) useProfile(ctx context.Context, name string) error {
	if name == "" || strings.ContainsAny(name, "[]/\\\n") {
		return nil
	}
	env := l.ownFiles()
	env["AWS_PROFILE"] = name
	all := l.readProfiles(env)
	if all[name].account == "" {
		if err := writeFile(l.path("profiles", name+".profile"), ""); err != nil {
			return err
		}
	}
	return l.addProfiles(ctx, all)
}

// reportUnknownProfile warns if the selected profile does not exist. That is no error, because a CI job often has no profiles.
func (s *Sandbox) reportUnknownProfile(user environment, all profiles) {
	if name := user.Profile(); name != "default" && user.ReadProfiles()[name] == nil {
		fmt.Fprintf(s.config.Log, "Warning: you have no profile %q, so it stands for the default account in %s.\n", name, all[name].region)
	}
}

// reportSharedAccount warns if several profiles stood for one account, which hides missing permissions between accounts.
func (s *Sandbox) reportSharedAccount() {
	// The directory exists only if a profile was recorded.
	entries, _ := os.ReadDir(s.path("profiles"))
	var names []string
	for _, entry := range entries {
		names = append(names, strings.TrimSuffix(entry.Name(), ".profile"))
	}
	if len(names) > 1 {
		fmt.Fprintf(s.config.Log, "Warning: the profiles %s were treated as one account. "+
			"If they are not, set aws_account_id in each of them.\n", strings.Join(names, " and "))
	}
}
