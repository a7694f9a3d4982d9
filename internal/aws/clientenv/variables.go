package clientenv

import (
	"cmp"
	"maps"
	"runtime"
	"slices"
	"strings"
)

// Variables maps the names of environment variables to their values.
type Variables map[string]string

// Parse reads a list in the form of os.Environ.
func Parse(list []string) Variables {
	env := Variables{}
	for _, entry := range list {
		name, value, _ := strings.Cut(entry, "=")
		if runtime.GOOS == "windows" {
			name = strings.ToUpper(name)
		}
		env[name] = value
	}
	return env
}

// List returns the variables in the form of os.Environ.
func (e Variables) List() (list []string) {
	for _, name := range slices.Sorted(maps.Keys(e)) {
		list = append(list, name+"="+e[name])
	}
	return list
}

// Home returns the user's home directory.
func (e Variables) Home() string { return cmp.Or(e["HOME"], e["USERPROFILE"]) }

// Profile returns the name of the selected profile.
func (e Variables) Profile() string {
	return cmp.Or(e["AWS_PROFILE"], e["AWS_DEFAULT_PROFILE"], defaultProfile)
}

// Region returns the region that the variables select, or "".
func (e Variables) Region() string { return cmp.Or(e["AWS_REGION"], e["AWS_DEFAULT_REGION"]) }

// DeletePrefixes deletes the variables whose names, in upper case, begin with one of the prefixes.
func (e Variables) DeletePrefixes(prefixes ...string) {
	maps.DeleteFunc(e, func(name, _ string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(strings.ToUpper(name), prefix) })
	})
}

// Redirect sends all of AWS's services to an endpoint, and replaces AWS's two files. It removes the other sources of endpoints and
// credentials, apart from an access key in the variables.
func (e Variables) Redirect(endpoint, configFile, credentialsFile string) {
	e.DeletePrefixes("AWS_ENDPOINT_URL", "AWS_IGNORE_CONFIGURED_", "AWS_CONTAINER_", "AWS_WEB_IDENTITY_", "AWS_ROLE_", "AWS_CREDENTIAL_",
		"AWS_USE_", "AWS_BEARER_TOKEN_", "TF_AWS_")
	maps.DeleteFunc(e, func(name, _ string) bool {
		return strings.HasPrefix(name, "AWS_") && strings.HasSuffix(name, "_ENDPOINT")
	})
	e["AWS_ENDPOINT_URL"] = endpoint
	e["AWS_CONFIG_FILE"] = configFile
	e["AWS_SHARED_CREDENTIALS_FILE"] = credentialsFile
	// If this machine is itself an EC2 instance, its metadata service would return real credentials.
	e["AWS_EC2_METADATA_DISABLED"] = "true"
}

// DeleteKey deletes the access key and the session, also under their older names.
func (e Variables) DeleteKey() {
	e.DeletePrefixes("AWS_ACCESS_KEY", "AWS_SECRET_", "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN", "AWS_ACCOUNT_ID", "AMAZON_ACCESS_KEY",
		"AMAZON_SECRET_", "AMAZON_SESSION_", "EC2_ACCESS_KEY", "EC2_SECRET_KEY", "EC2_SECURITY_TOKEN")
}
