package deployed

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/deploy/function"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
)

// inheritedVariables lists the variables of this process that a function gets unchanged, because interpreters
// need them in order to start. All other variables may hold the user's secrets.
var inheritedVariables = []string{"TMPDIR", "PYTHONHOME", "DYLD_LIBRARY_PATH", "SystemRoot", "windir", "ComSpec", "PATHEXT", "TEMP", "TMP"}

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

// functionVariables returns a function's variables, other than its credentials and those of the Runtime API.
// The directories task and layers stand for /var/task and /opt. home is an empty directory, which hides the
// user's ~/.aws from the SDKs.
func (r *Runner) functionVariables(cfg *lambdav1.FunctionConfiguration, task, layers, home string, out *logStream) []string {
	region := strings.Split(cfg.GetFunctionArn(), ":")[3]
	// The runtime nodejs22.x also searches the directory nodejs/node22 of its layers.
	nodeVersion := strings.TrimSuffix(strings.Replace(cfg.GetRuntime(), "nodejs", "node", 1), ".x")
	env := append(ownVariables(inheritedVariables),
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
		"AWS_XRAY_CONTEXT_MISSING=LOG_ERROR",
		"PWD="+task,
		function.LayersVariable+"="+layers,
		searchPath("NODE_PATH",
			filepath.Join(layers, "nodejs", nodeVersion, "node_modules"),
			filepath.Join(layers, "nodejs", "node_modules"),
			os.Getenv("NODE_PATH"),
			r.globalModules(cfg.GetRuntime()),
			task),
		searchPath("PYTHONPATH", os.Getenv("PYTHONPATH")),
		searchPath("PATH", filepath.Join(layers, "bin"), os.Getenv("PATH")),
		searchPath("LD_LIBRARY_PATH", task, filepath.Join(task, "lib"), filepath.Join(layers, "lib"), os.Getenv("LD_LIBRARY_PATH")),
	)
	if runtime.GOOS == "windows" {
		env = append(env, "USERPROFILE="+home)
	}
	if !strings.HasPrefix(cfg.GetRuntime(), "provided") {
		env = append(env, "AWS_EXECUTION_ENV=AWS_Lambda_"+cfg.GetRuntime())
	}
	if logging := cfg.GetLoggingConfig(); logging.GetLogFormat() == "JSON" {
		env = append(env, "AWS_LAMBDA_LOG_FORMAT=JSON", "AWS_LAMBDA_LOG_LEVEL="+cmp.Or(logging.GetApplicationLogLevel(), "INFO"))
	}
	for name, value := range cfg.GetEnvironment().GetVariables() {
		// AWS tells functions to trust this file of the runtime. It must not replace the cluster's CA.
		if slices.Contains(trustVariables, name) && strings.HasPrefix(value, "/var/runtime/") {
			continue
		}
		if slices.Contains(searchVariables, name) {
			value = relocateSearchPath(value, task, layers)
		}
		env = append(env, name+"="+value)
	}
	return env
}

// searchVariables lists the variables whose values are lists of directories.
var searchVariables = []string{"NODE_PATH", "PYTHONPATH", "PATH", "LD_LIBRARY_PATH"}

// relocateSearchPath replaces /var/task and /opt in a search path by the directories that stand for them.
func relocateSearchPath(list, task, layers string) string {
	dirs := strings.Split(list, ":")
	for i, dir := range dirs {
		if rest, ok := strings.CutPrefix(dir+"/", "/var/task/"); ok {
			dirs[i] = filepath.Join(task, rest)
		} else if rest, ok := strings.CutPrefix(dir+"/", "/opt/"); ok {
			dirs[i] = filepath.Join(layers, rest)
		}
	}
	return strings.Join(dirs, string(filepath.ListSeparator))
}

// searchPath returns a PATH-like variable that lists the directories, leaving out empty strings.
func searchPath(name string, dirs ...string) string {
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" })
	return name + "=" + strings.Join(dirs, string(filepath.ListSeparator))
}

// interpreter is a node or python program, with the variables that it needs.
type interpreter struct {
	path string
	env  []string
	// requiresModules is true for a Node.js that can load an ES module with require.
	requiresModules bool
}

// probeTimeout limits the run of an interpreter that only reports its location.
const probeTimeout = 30 * time.Second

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
		args = []string{"-p", "process.execPath + '\\n' + process.features.require_module"}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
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
		case line == "true":
			found.requiresModules = true
		case filepath.IsAbs(line):
			found.path = line
		}
	}
	r.interpreters.Store(command, found)
	return found, nil
}
