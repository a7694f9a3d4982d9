package sandbox

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// environment maps the names of variables to their values.
type environment map[string]string

func parseEnvironment(list []string) environment {
	env := environment{}
	for _, entry := range list {
		name, value, _ := strings.Cut(entry, "=")
		if runtime.GOOS == "windows" {
			name = strings.ToUpper(name)
		}
		env[name] = value
	}
	return env
}

func (e environment) list() (list []string) {
	for _, name := range slices.Sorted(maps.Keys(e)) {
		list = append(list, name+"="+e[name])
	}
	return list
}

func (e environment) home() string { return cmp.Or(e["HOME"], e["USERPROFILE"]) }

func (e environment) profile() string {
	return cmp.Or(e["AWS_PROFILE"], e["AWS_DEFAULT_PROFILE"], "default")
}

func (e environment) region() string { return cmp.Or(e["AWS_REGION"], e["AWS_DEFAULT_REGION"]) }

func (e environment) deletePrefixes(prefixes ...string) {
	maps.DeleteFunc(e, func(name, _ string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(strings.ToUpper(name), prefix) })
	})
}

// lookPath finds a program as a shell with this environment would in a working directory.
func (e environment) lookPath(dir, program string) (string, error) {
	if filepath.Base(program) != program {
		return exec.LookPath(absolute(dir, program))
	}
	for _, entry := range filepath.SplitList(e["PATH"]) {
		if path, err := exec.LookPath(filepath.Join(absolute(dir, entry), program)); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is not installed, or is not on the PATH", program)
}

// isolate returns the command's environment. It removes every variable that AWS's tools read, because new releases
// add sources of credentials and endpoints.
func (s *Sandbox) isolate(user environment, secrets secrets, profiles profiles) environment {
	env := environment{}
	for name, value := range user {
		env[name] = secrets.replace(s.redirect(value))
	}
	env.deletePrefixes("AWS_", "AMAZON_", "EC2_", "BOTO_", "TF_AWS_", "POSTERN_", "CDK_DEFAULT_", "CDK_HOME", "CDK_CONTEXT_JSON",
		"ACTIONS_ID_TOKEN_", "TF_REATTACH_PROVIDERS", "PULUMI_", "OLDPWD")
	env.deletePrefixes(slices.Collect(maps.Keys(baseDirectories))...)
	s.setEndpoint(env)
	// Regions and keys in variables take precedence over those of a profile, so none are added that could hide one.
	for _, name := range []string{"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE", "AWS_DEFAULT_PROFILE"} {
		if user[name] != "" {
			env[name] = user[name]
		}
	}
	if profiles.shareAccount() && user.profile() == "default" {
		s.DefaultKey = profiles["default"].key()
		env["AWS_ACCESS_KEY_ID"] = s.DefaultKey
		env["AWS_SECRET_ACCESS_KEY"] = placeholderKey
	}
	maps.Copy(env, environment{
		// Older SDKs read a profile's region only with this variable.
		"AWS_SDK_LOAD_CONFIG":       "1",
		"POSTERN_API":               s.Endpoint,
		"PWD":                       s.dir,
		"TMPDIR":                    s.path("tmp"),
		"PATH":                      s.path("bin") + string(os.PathListSeparator) + env["PATH"],
		"BOTO_CONFIG":               os.DevNull,
		"CDK_DISABLE_CLI_TELEMETRY": "true",
		"CDK_DISABLE_VERSION_CHECK": "true",
	})
	env = parseEnvironment(s.guard.Environment(env.list()))
	s.Proxy = maps.Clone(env)
	maps.DeleteFunc(s.Proxy, func(name, _ string) bool {
		return name != "AWS_CA_BUNDLE" && !strings.HasSuffix(strings.ToUpper(name), "_PROXY")
	})
	addGuards(env)
	return env
}

// setEndpoint sends all of AWS's services to the cluster, and hides the user's files and the metadata services.
func (l *layout) setEndpoint(env environment) {
	env.deletePrefixes("AWS_ENDPOINT_URL", "AWS_IGNORE_CONFIGURED_", "AWS_CONTAINER_", "AWS_WEB_IDENTITY_", "AWS_USE_", "TF_AWS_")
	maps.DeleteFunc(env, func(name, _ string) bool {
		return strings.HasPrefix(name, "AWS_") && strings.HasSuffix(name, "_ENDPOINT")
	})
	maps.Copy(env, environment{
		"AWS_ENDPOINT_URL":            l.Endpoint,
		"AWS_CONFIG_FILE":             l.configFile(),
		"AWS_SHARED_CREDENTIALS_FILE": l.credentialsFile(),
		"AWS_EC2_METADATA_DISABLED":   "true",
		"HOME":                        l.path("home"),
		"USERPROFILE":                 l.path("home"),
	})
}
