package sandbox

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/sandbox/egress"
)

// writeWithoutLookups writes cdk.json or cdk.context.json without the cached lookups, which describe real accounts. It
// also drops the project's setting for approvals, so that the setting in the temporary home directory applies.
func writeWithoutLookups(out io.Writer, text []byte) (err error) {
	isLookup := func(key string, _ json.RawMessage) bool { return strings.Contains(key, ":account=") }
	var file, values map[string]json.RawMessage
	// CDK reports a file that is invalid.
	if json.Unmarshal(text, &file) != nil {
		_, err = out.Write(text)
		return err
	}
	maps.DeleteFunc(file, isLookup)
	delete(file, "requireApproval")
	if json.Unmarshal(file["context"], &values) == nil {
		maps.DeleteFunc(values, isLookup)
		if file["context"], err = json.Marshal(values); err != nil {
			return err
		}
	}
	return json.NewEncoder(out).Encode(file)
}

// cdk is one call of CDK's command in a sandbox.
type cdk struct {
	layout
	// program is CDK's path, or nodeWord.
	program string
	env     environment
	dir     string
	run     func(*exec.Cmd) error
	// command contains the words that start CDK, and args the user's arguments.
	command, args []string
}

// cdkEnvironment is what one bootstrap stack serves.
type cdkEnvironment struct{ account, region, qualifier string }

// needsBootstrap lists the subcommands that assume the roles of a bootstrap stack, if only for lookups.
var needsBootstrap = []string{"deploy", "diff", "synth", "synthesize", "import"}

// prepare synthesizes the application once, to learn its accounts and regions, and bootstraps each of them.
func (c *cdk) prepare(ctx context.Context, args []string) error {
	c.command = []string{c.program}
	c.args = args
	if c.program == nodeWord && len(args) >= 2 {
		c.command = args[:2]
		c.args = args[2:]
	}
	isPrepared := c.env[insideCDK] != ""
	c.env[insideCDK] = "1"
	if isPrepared || !slices.ContainsFunc(c.args, func(word string) bool { return slices.Contains(needsBootstrap, word) }) {
		return nil
	}
	unlock, err := c.lock(ctx, "cdk")
	if err != nil {
		return err
	}
	defer unlock()
	caller, err := c.findCaller(ctx)
	if err != nil {
		return err
	}
	found, err := c.findEnvironments(ctx, caller)
	if err != nil {
		return err
	}
	for _, e := range found {
		if err := c.bootstrap(ctx, e, caller); err != nil {
			return err
		}
	}
	return nil
}

func (c *cdk) execute(ctx context.Context) error {
	if c.program == nodeWord {
		return nil
	}
	// CDK receives signals itself.
	process := c.process(context.WithoutCancel(ctx), c.env, c.args...)
	process.Stdin = os.Stdin
	process.Stdout = os.Stdout
	process.Stderr = os.Stderr
	return c.run(process)
}

// findCaller returns the account and the region that CDK uses for a stack that names none.
func (c *cdk) findCaller(ctx context.Context) (profile, error) {
	var settings struct{ Profile string }
	// CDK reports a file that is invalid.
	text, _ := textfile.ReadRaw(filepath.Join(c.dir, "cdk.json"))
	_ = json.Unmarshal(text, &settings)
	named := cmp.Or(cmp.Or(flagValues(c.args, "profile")...), settings.Profile)
	if err := c.useProfile(ctx, cmp.Or(named, c.env["AWS_PROFILE"])); err != nil {
		return profile{}, err
	}
	selected := c.readProfiles(c.env)[cmp.Or(named, c.env.Profile())]
	region := cmp.Or(cmp.Or(flagValues(c.args, "region")...), c.env.Region(), selected.region)
	key := selected.key()
	if named == "" {
		key = cmp.Or(c.env["AWS_ACCESS_KEY_ID"], key)
	}
	// The key may be that of a role which a script has assumed.
	_, body, err := c.callCluster(ctx, "Action=GetCallerIdentity&Version=2011-06-15", http.Header{
		"Authorization": {egress.Authorization(key, region, "sts")},
		"Content-Type":  {"application/x-www-form-urlencoded"},
	})
	if err != nil {
		return profile{}, err
	}
	var identity struct {
		Account string `xml:"GetCallerIdentityResult>Account"`
	}
	if xml.Unmarshal(body, &identity) != nil || identity.Account == "" {
		return profile{}, fmt.Errorf("find the account of CDK's credentials in %q: %s", region, body)
	}
	return profile{account: identity.Account, region: region}, nil
}

func (c *cdk) findEnvironments(ctx context.Context, caller profile) ([]cdkEnvironment, error) {
	for _, app := range flagValues(c.args, "a", "app") {
		if dir := absolute(c.dir, app); exists(filepath.Join(dir, "manifest.json")) {
			return readAssembly(dir, caller)
		}
	}
	assembly := c.path("assembly")
	defer os.RemoveAll(assembly)
	list := []string{"list", "--no-lookups", "--output", assembly}
	for _, names := range [][]string{{"context", "c"}, {"app", "a"}, {"profile"}, {"region"}, {"build"}} {
		for _, value := range flagValues(c.args, names...) {
			list = append(list, "--"+names[0], value)
		}
	}
	fmt.Fprintln(os.Stderr, "Synthesizing the CDK application, to find its accounts and regions.")
	// CDK fails if the application needs lookups, but it has written the assembly by then.
	listErr := c.runQuietly(ctx, c.env, list)
	found, err := readAssembly(assembly, caller)
	if err == nil {
		return found, nil
	}
	// An application may choose its own directory for the assembly.
	return []cdkEnvironment{{caller.account, caller.region, defaultQualifier}}, listErr
}

// bootstrap creates a bootstrap stack, unless an earlier call or the command itself has done so.
func (c *cdk) bootstrap(ctx context.Context, e cdkEnvironment, caller profile) error {
	status, _, err := c.callCluster(ctx, fmt.Sprintf(`{"Name": %q}`, "/cdk-bootstrap/"+e.qualifier+"/version"), http.Header{
		"Authorization": {egress.Authorization(e.account, e.region, "ssm")},
		"Content-Type":  {"application/x-amz-json-1.1"},
		"X-Amz-Target":  {"AmazonSSM.GetParameter"},
	})
	if err != nil || status == http.StatusOK {
		return err
	}
	target := "aws://" + e.account + "/" + e.region
	fmt.Fprintf(os.Stderr, "Bootstrapping %s.\n", target)
	// Only --profile takes precedence over a profile in cdk.json.
	owner := "postern-" + e.account
	if err := c.addProfiles(ctx, profiles{owner: {account: e.account, region: e.region}}); err != nil {
		return err
	}
	env := maps.Clone(c.env)
	c.setEndpoint(env)
	args := []string{
		"bootstrap", target, "--app", "", "--profile", owner, "--qualifier", e.qualifier,
		"--cloudformation-execution-policies", "arn:aws:iam::aws:policy/AdministratorAccess",
	}
	if e.qualifier != defaultQualifier {
		args = append(args, "--toolkit-stack-name", "CDKToolkit-"+e.qualifier)
	}
	if e.account != caller.account {
		args = append(args, "--trust", caller.account)
	}
	return c.runQuietly(ctx, env, args)
}

func (c *cdk) callCluster(ctx context.Context, input string, header http.Header) (status int, body []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.Endpoint, strings.NewReader(input))
	if err != nil {
		return 0, nil, err
	}
	request.Header = header
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}

func (c *cdk) process(ctx context.Context, env environment, args ...string) *exec.Cmd {
	process := exec.CommandContext(ctx, c.command[0], slices.Concat(c.command[1:], args)...)
	process.Env = env.List()
	process.WaitDelay = outputDelay
	return process
}

// runQuietly runs CDK. Only a failure shows its output, along with its version, because old releases behave differently.
func (c *cdk) runQuietly(ctx context.Context, env environment, args []string) error {
	output, err := c.process(ctx, env, args...).CombinedOutput()
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	version, _ := c.process(ctx, env, "--version").Output()
	return fmt.Errorf("cdk %s failed with CDK %s: %w\n%s",
		args[0], cmp.Or(strings.TrimSpace(string(version)), "of an unknown version"), err, strings.TrimSpace(string(output)))
}

const defaultQualifier = "hnb659fds"

// readAssembly returns the environments of the stacks in a cloud assembly, including the stacks of its stages.
func readAssembly(dir string, caller profile) (found []cdkEnvironment, err error) {
	text, err := textfile.ReadRaw(filepath.Join(dir, "manifest.json"))
	if err != nil {
		return nil, err
	}
	var manifest struct {
		Artifacts map[string]struct {
			Environment string
			Properties  struct{ DirectoryName, BootstrapStackVersionSsmParameter string }
		}
	}
	if err := json.Unmarshal(text, &manifest); err != nil {
		return nil, fmt.Errorf("read the cloud assembly: %w", err)
	}
	for _, id := range slices.Sorted(maps.Keys(manifest.Artifacts)) {
		artifact := manifest.Artifacts[id]
		var more []cdkEnvironment
		if nested := artifact.Properties.DirectoryName; nested != "" {
			if more, err = readAssembly(filepath.Join(dir, nested), caller); err != nil {
				return nil, err
			}
		}
		known := strings.NewReplacer("aws://", "", "unknown-account", caller.account, "unknown-region", caller.region)
		if account, region, isStack := strings.Cut(known.Replace(artifact.Environment), "/"); isStack {
			e := cdkEnvironment{account, region, defaultQualifier}
			if rest, ok := strings.CutPrefix(artifact.Properties.BootstrapStackVersionSsmParameter, "/cdk-bootstrap/"); ok {
				e.qualifier = strings.TrimSuffix(rest, "/version")
			}
			more = append(more, e)
		}
		for _, e := range more {
			if !slices.Contains(found, e) {
				found = append(found, e)
			}
		}
	}
	return found, nil
}
