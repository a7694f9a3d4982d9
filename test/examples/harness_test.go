// Package examples deploys the applications in the directory examples to a cluster that is strict,
// and calls them end to end. It contains only tests.
package examples

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/poll"
	"github.com/posternhq/postern/test/stackpolicy"
)

const (
	region = "us-west-2"
	// patience limits each command. The longest is a sweep, which takes two minutes on an idle machine.
	patience = 6 * time.Minute
)

// buildDir is the directory of the binary that all tests share.
var buildDir string

func TestMain(m *testing.M) {
	var err error
	if buildDir, err = os.MkdirTemp("", "postern-examples-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	status := m.Run()
	// Ignore a failure: whatever remains is in a temporary directory.
	_ = os.RemoveAll(buildDir)
	os.Exit(status)
}

var binaryFlag = flag.String("binary", "", "path of the postern binary; by default the tests build it")

var buildOnce = sync.OnceValues(func() (string, error) {
	if *binaryFlag != "" {
		return *binaryFlag, nil
	}
	return clusters.Build(context.Background(), buildDir)
})

// build returns the path of the postern binary. It skips the test under -short.
func build(t *testing.T) string {
	t.Helper()
	if testing.Short() {
		t.Skip("whole applications are not for -short")
	}
	binary, err := buildOnce()
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// account is the root user of one account of a running cluster.
type account struct {
	*testing.T
	setup.Account
	binary string
	// api is the URL of the cluster's API.
	api string
	// otherRegion replaces the default region, unless it is empty.
	otherRegion string
}

// in returns the same user in another region.
func (a *account) in(region string) *account {
	moved := *a
	moved.otherRegion = region
	return &moved
}

// start runs `postern dev --strict` with further flags until the test ends, and returns its two accounts.
func start(t *testing.T, flags ...string) (first, second *account) {
	t.Helper()
	binary := build(t)
	args := []string{"dev", "--strict", "--accounts", "2", "--nodes", "1", "--edges", "1", "--dns-profile", "instant", "--ports", "auto"}
	var addresses setup.Addresses
	if err := json.Unmarshal(background(t, os.Environ(), binary, append(args, flags...)...), &addresses); err != nil {
		t.Fatal(err)
	}
	api := "http://" + addresses.API
	first = &account{T: t, Account: addresses.Accounts[0], binary: binary, api: api}
	second = &account{T: t, Account: addresses.Accounts[1], binary: binary, api: api}
	return first, second
}

// background runs a command that has the flag --ready-file until the test ends. It waits for that file, and
// returns its content.
func background(t *testing.T, env []string, binary string, args ...string) (ready json.RawMessage) {
	t.Helper()
	cmd := exec.CommandContext(context.WithoutCancel(t.Context()), binary, args...)
	cmd.Env = env
	clusters.Serve(t, cmd, &ready)
	return ready
}

// config returns the configuration for clients of the AWS SDK.
func (a *account) config() aws.Config {
	return aws.Config{
		Region:       cmp.Or(a.otherRegion, region),
		BaseEndpoint: &a.api,
		Credentials:  credentials.NewStaticCredentialsProvider(a.AccessKeyID, a.SecretAccessKey, ""),
	}
}

// environment returns the environment for commands that call the cluster.
func (a *account) environment() []string {
	return append(os.Environ(),
		"POSTERN_API="+a.api,
		"AWS_ENDPOINT_URL="+a.api,
		"AWS_REGION="+a.config().Region,
		"AWS_ACCESS_KEY_ID="+a.AccessKeyID,
		"AWS_SECRET_ACCESS_KEY="+a.SecretAccessKey,
		"AWS_SESSION_TOKEN=",
		"AWS_EC2_METADATA_DISABLED=true")
}

// try runs a postern command, and returns its standard output. The error includes its standard error.
func (a *account) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(a.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, a.binary, args...)
	cmd.Env = a.environment()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("postern %s: %w\n%s%s", strings.Join(args, " "), err, stdout, stderr.String())
	}
	return string(stdout), err
}

// postern is like try, but the command must succeed.
func (a *account) postern(args ...string) string {
	a.Helper()
	stdout, err := a.try(args...)
	if err != nil {
		a.Fatal(err)
	}
	return stdout
}

// explain returns the output of postern vpc why for a request that must succeed without any doubt.
func (a *account) explain(client, target string) string {
	a.Helper()
	explanation := a.postern("vpc", "why", client, target)
	if strings.Contains(explanation, "Doubt (") {
		a.Errorf("vpc why has doubts about a healthy application:\n%s", explanation)
	}
	return explanation
}

// deploy creates a stack from a template, whose path is relative to the directory examples. It waits until
// edges and DNS show the stack's resources, and returns the stack's outputs. The edits are pairs of old and new strings
// for the template.
func (a *account) deploy(stack, template string, parameters map[string]string, edits ...string) map[string]string {
	a.Helper()
	body, err := os.ReadFile(filepath.Join("..", "..", "examples", filepath.FromSlash(template)))
	if err != nil {
		a.Fatal(err)
	}
	return a.deployText(stack, strings.NewReplacer(edits...).Replace(string(body)), parameters)
}

// deployText is like deploy, for the text of a template.
func (a *account) deployText(stack, template string, parameters map[string]string) map[string]string {
	a.Helper()
	input := &cloudformation.CreateStackInput{
		StackName:    &stack,
		TemplateBody: &template,
		Capabilities: []types.Capability{types.CapabilityCapabilityNamedIam, types.CapabilityCapabilityAutoExpand},
	}
	for name, value := range parameters {
		input.Parameters = append(input.Parameters, types.Parameter{ParameterKey: &name, ParameterValue: &value})
	}
	created, err := cloudformation.NewFromConfig(a.config()).CreateStack(a.Context(), input)
	if err != nil {
		a.Fatalf("create the stack %s: %v", stack, err)
	}
	outputs := map[string]string{}
	for _, output := range a.await(*created.StackId, types.StackStatusCreateComplete).Outputs {
		outputs[*output.OutputKey] = *output.OutputValue
	}
	a.postern("wait", "--latest")
	deployed := stackpolicy.Stack{AWS: a.config(), Name: stack, Template: template, Parameters: parameters}
	if _, err := deployed.Compare(a.Context(), a.binary); err != nil {
		a.Fatal(err)
	}
	return outputs
}

// remove deletes a stack, and waits until it is gone.
func (a *account) remove(stack string) {
	a.Helper()
	id := a.describe(stack).StackId
	_, err := cloudformation.NewFromConfig(a.config()).DeleteStack(a.Context(), &cloudformation.DeleteStackInput{StackName: id})
	if err != nil {
		a.Fatalf("delete the stack %s: %v", stack, err)
	}
	a.await(*id, types.StackStatusDeleteComplete)
}

func (a *account) describe(stack string) types.Stack {
	a.Helper()
	found, err := cloudformation.NewFromConfig(a.config()).DescribeStacks(a.Context(), &cloudformation.DescribeStacksInput{StackName: &stack})
	if err != nil {
		a.Fatal(err)
	}
	return found.Stacks[0]
}

// await waits for the end of a stack's operation. If the stack then has another status than want, the test
// fails with the reasons in the stack's events.
func (a *account) await(id string, want types.StackStatus) (stack types.Stack) {
	a.Helper()
	poll.Until(a, "the operation on "+id+" has ended", func() bool {
		stack = a.describe(id)
		return !strings.HasSuffix(string(stack.StackStatus), "_IN_PROGRESS")
	})
	if stack.StackStatus == want {
		return stack
	}
	client := cloudformation.NewFromConfig(a.config())
	events := cloudformation.NewDescribeStackEventsPaginator(client, &cloudformation.DescribeStackEventsInput{StackName: &id})
	for events.HasMorePages() {
		page, err := events.NextPage(a.Context())
		if err != nil {
			a.Fatal(err)
		}
		for _, e := range page.StackEvents {
			if strings.HasSuffix(string(e.ResourceStatus), "_FAILED") {
				a.Logf("%s: %s", aws.ToString(e.LogicalResourceId), aws.ToString(e.ResourceStatusReason))
			}
		}
	}
	a.Fatalf("the stack %s is %s, want %s", *stack.StackName, stack.StackStatus, want)
	return stack
}
