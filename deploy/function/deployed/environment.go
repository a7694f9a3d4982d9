package deployed

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
)

// inherited lists the variables of this process that a function gets unchanged, because interpreters
// need them in order to start. All other variables may hold the user's secrets.
var inherited = []string{"TMPDIR", "PYTHONHOME", "DYLD_LIBRARY_PATH", "SystemRoot", "windir", "ComSpec", "PATHEXT", "TEMP", "TMP"}

// trustVariables name files with certificates that this machine trusts, such as a company's CA.
var trustVariables = []string{"SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"}

// ownVariables returns those of the named variables that this process has, as NAME=VALUE.
func ownVariables(names []string) []string {
	var env []string
	for _, name := range names {
		if value, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// environment returns a function's variables, other than its credentials and those of the Runtime API.
// home is an empty directory, which hides the user's ~/.aws from the SDKs.
func (r *Runner) environment(cfg *lambdav1.FunctionConfiguration, home, layers string, out *stream) []string {
	region := strings.Split(cfg.GetFunctionArn(), ":")[3]
	env := append(ownVariables(inherited),
		"HOME="+home,
		"LANG=en_US.UTF-8",
		"AWS_REGION="+region,
		"AWS_DEFAULT_REGION="+region,
		"AWS_ENDPOINT_URL="+r.cfg.Endpoint,
		// Keep SDKs from querying EC2's metadata service, because this machine may have a role in a real
		// AWS account.
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_LAMBDA_LOG_GROUP_NAME="+out.group,
		"AWS_LAMBDA_LOG_STREAM_NAME="+out.name,
		searchPath("NODE_PATH", filepath.Join(layers, "nodejs", "node_modules"), globalModules()),
		searchPath("PYTHONPATH", filepath.Join(layers, "python"), ""),
		searchPath("PATH", filepath.Join(layers, "bin"), ""),
		searchPath("LD_LIBRARY_PATH", filepath.Join(layers, "lib"), ""),
	)
	if runtime.GOOS == "windows" {
		env = append(env, "USERPROFILE="+home)
	}
	for name, value := range cfg.GetEnvironment().GetVariables() {
		env = append(env, name+"="+value)
	}
	return env
}

// searchPath returns a PATH-like variable whose value is first, followed by this process's own value of the
// variable, followed by last.
func searchPath(name, first, last string) string {
	paths := slices.DeleteFunc([]string{first, os.Getenv(name), last}, func(p string) bool { return p == "" })
	return name + "=" + strings.Join(paths, string(filepath.ListSeparator))
}

// globalModules returns the directory where "npm install -g" puts modules, or "" without Node.js. On AWS,
// functions can use the SDK without bundling it; here they find an SDK that is installed in that directory.
func globalModules() string {
	node, err := exec.LookPath("node")
	if err != nil {
		return ""
	}
	return filepath.Join(filepath.Dir(filepath.Dir(node)), "lib", "node_modules")
}

// interpreter is a node or python program, with the variables that it needs.
type interpreter struct {
	path string
	env  []string
}

// probeTime limits the run of an interpreter that only reports its location.
const probeTime = 30 * time.Second

// findInterpreter resolves a command such as python3 to the real interpreter and the variables that it
// needs, by running the command in the user's own environment. A function's minimal environment is not
// enough, because the command may be a version manager's shim, and pip installs packages below the user's
// home.
func (r *Runner) findInterpreter(ctx context.Context, command string) (interpreter, error) {
	if known, ok := r.interpreters.Load(command); ok {
		return known.(interpreter), nil
	}
	args := []string{"-c", "import site, sys; print(sys.executable); print('PYTHONUSERBASE=' + site.getuserbase())"}
	if command == "node" {
		args = []string{"-p", "process.execPath"}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	out, err := exec.CommandContext(ctx, command, args...).Output()
	if err != nil {
		return interpreter{}, fmt.Errorf("run %s: %w", command, err)
	}
	found := interpreter{path: command}
	for line := range strings.Lines(string(out)) {
		switch line = strings.TrimSpace(line); {
		case strings.HasPrefix(line, "PYTHONUSERBASE="):
			found.env = []string{line}
		case filepath.IsAbs(line):
			found.path = line
		}
	}
	r.interpreters.Store(command, found)
	return found, nil
}
