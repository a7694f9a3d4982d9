// Package stacks deploys applications with the tools that people use: AWS CDK, osls and the AWS CLI. It
// contains only tests.
package stacks

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

const clients = "../conformance/clients/node_modules"

// lab is a cluster and the environment variables that point tools at it.
type lab struct {
	testing.TB
	binary string
	api    string // URL
	env    []string
	// pipeline is the environment of a user who may only assume the roles of CDK. It is empty if callers
	// are not authenticated.
	pipeline []string
}

func build(t testing.TB) string {
	t.Helper()
	if testing.Short() {
		t.Skip("whole applications are not for -short")
	}
	binary, err := clusters.Build(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// nodePath returns the environment variable that lets functions find the AWS SDK.
func nodePath(t testing.TB) string {
	t.Helper()
	modules, err := filepath.Abs(clients)
	if err != nil {
		t.Fatal(err)
	}
	return "NODE_PATH=" + modules
}

// start starts `postern dev`.
func start(t testing.TB) *lab {
	t.Helper()
	binary := build(t)
	dev := exec.CommandContext(context.WithoutCancel(t.Context()), binary, "dev", "--nodes", "1", "--edges", "1", "--dns-profile", "instant", "--ports", "auto")
	dev.Env = append(os.Environ(), nodePath(t))
	var addresses struct{ API string }
	clusters.Serve(t, dev, &addresses)
	return newLab(t, binary, "http://"+addresses.API)
}

func newLab(t testing.TB, binary, url string) *lab {
	env := append(os.Environ(), "AWS_ENDPOINT_URL="+url, "POSTERN_API="+url, "AWS_ACCESS_KEY_ID=123456789012", "AWS_SECRET_ACCESS_KEY=x", "AWS_REGION=us-west-2", "AWS_DEFAULT_REGION=us-west-2",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE="+os.DevNull, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull, "CI=true", "CDK_DISABLE_VERSION_CHECK=1", "HOME="+t.TempDir())
	return &lab{TB: t, binary: binary, api: url, env: env}
}

// run runs a command, and returns what it printed. It must succeed.
func (l *lab) run(more []string, name string, args ...string) string {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(l.env, more...)
	text, err := cmd.CombinedOutput()
	if err != nil {
		l.Fatalf("%s %s: %v\n%s", filepath.Base(name), strings.Join(args, " "), err, text)
	}
	return string(text)
}

// output returns an output that a tool has printed, as in "Shop.Url = https://…".
func (l *lab) output(text, name string) string {
	l.Helper()
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` = (\S+)`).FindStringSubmatch(text)
	if found == nil {
		l.Fatalf("no output %s in\n%s", name, text)
	}
	return found[1]
}

func (l *lab) call(vpc string, args ...string) string {
	l.Helper()
	return l.run(nil, l.binary, append([]string{"vpc", "exec", vpc, "--", "curl", "-sS"}, args...)...)
}

// TestSAM packages and deploys a template of AWS SAM with the AWS CLI.
func TestSAM(t *testing.T) {
	aws := optional.Tool(t, "aws")
	optional.Tool(t, "node")
	optional.Tool(t, "curl")
	onEachCluster(t, func(t *testing.T, l *lab) { deploySAM(t, l, aws) })
}

func deploySAM(t *testing.T, l *lab, aws string) {
	l.run(nil, aws, "s3", "mb", "s3://artefacts")
	packaged := filepath.Join(t.TempDir(), "packaged.yaml")
	l.run(nil, aws, "cloudformation", "package", "--template-file", "sam/template.yaml", "--s3-bucket", "artefacts", "--output-template-file", packaged)
	l.run(nil, aws, "cloudformation", "deploy", "--template-file", packaged, "--stack-name", "orders", "--capabilities", "CAPABILITY_IAM")
	url := strings.TrimSpace(l.run(nil, aws, "cloudformation", "describe-stacks", "--stack-name", "orders", "--query", "Stacks[0].Outputs[0].OutputValue", "--output", "text"))
	if got := l.call("internet", url); got != "hello, order 7" {
		t.Errorf("%s answers %q", url, got)
	}
}

// TestServerless deploys a service with the Serverless Framework's open successor, and removes it.
func TestServerless(t *testing.T) {
	node := optional.Tool(t, "node")
	optional.Tool(t, "curl")
	command, err := filepath.Abs(filepath.Join(clients, "osls", "bin", "serverless.js"))
	if _, missing := os.Stat(command); err != nil || missing != nil {
		optional.Missing(t, "osls is not installed: run npm ci in test/conformance/clients")
	}
	onEachCluster(t, func(t *testing.T, l *lab) { deployServerless(t, l, node, command) })
}

func deployServerless(t *testing.T, l *lab, node, command string) {
	folder := t.TempDir() // The tool stores its packages next to the service.
	if err := os.CopyFS(folder, os.DirFS("osls")); err != nil {
		t.Fatal(err)
	}
	osls := func(args ...string) string {
		t.Helper()
		return l.run([]string{"PWD=" + folder}, "env", append([]string{"-C", folder, node, command}, args...)...)
	}
	osls("deploy")
	url := regexp.MustCompile(`https://\S+/pets`).FindString(osls("info"))
	if got := l.call("internet", url); got != "from osls" {
		t.Errorf("%s answers %q", url, got)
	}
	poll.Until(t, "the log has the call", func() bool { return strings.Contains(osls("logs", "-f", "pets"), "asked") })
	osls("remove")
	if left := l.run(nil, l.binary, "function", "list"); strings.Contains(left, "shop-dev-pets") {
		t.Errorf("the function is still there:\n%s", left)
	}
}
