package procs_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/posternhq/postern/chaos/rollout"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

const (
	allowCallers = `{"Sid":"Callers","Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"}`
	denyCallers  = `{"Sid":"Nobody","Effect":"Deny","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"}`
)

// quickSteps are flags that let a step pass after a few hundred requests.
var quickSteps = []string{"--hold", "0s", "--min-requests", "20", "--timeout", "50s"}

// rolledStage is the stage "test" of an API, as seen through the AWS SDK.
type rolledStage struct {
	gateway *apigateway.Client
	api     string
}

func (s rolledStage) get(t *testing.T) *apigateway.GetStageOutput {
	t.Helper()
	out, err := s.gateway.GetStage(t.Context(), &apigateway.GetStageInput{RestApiId: &s.api, StageName: new("test")})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (s rolledStage) patch(t *testing.T, op types.Op, path, value string) {
	t.Helper()
	operations := []types.PatchOperation{{Op: op, Path: &path, Value: &value}}
	in := &apigateway.UpdateStageInput{RestApiId: &s.api, StageName: new("test"), PatchOperations: operations}
	if _, err := s.gateway.UpdateStage(t.Context(), in); err != nil {
		t.Fatal(err)
	}
}

// setPolicy edits the API's policy without deploying it.
func (s rolledStage) setPolicy(t *testing.T, statements ...string) {
	t.Helper()
	policy := `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
	operations := []types.PatchOperation{{Op: types.OpReplace, Path: new("/policy"), Value: &policy}}
	in := &apigateway.UpdateRestApiInput{RestApiId: &s.api, PatchOperations: operations}
	if _, err := s.gateway.UpdateRestApi(t.Context(), in); err != nil {
		t.Fatal(err)
	}
}

// setTemplate edits the request template of the API's mock integration without deploying it.
func (s rolledStage) setTemplate(t *testing.T, template string) {
	t.Helper()
	api, err := s.gateway.GetRestApi(t.Context(), &apigateway.GetRestApiInput{RestApiId: &s.api})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.gateway.UpdateIntegration(t.Context(), &apigateway.UpdateIntegrationInput{
		RestApiId:       &s.api,
		ResourceId:      api.RootResourceId,
		HttpMethod:      new("GET"),
		PatchOperations: []types.PatchOperation{{Op: types.OpReplace, Path: new("/requestTemplates/application~1json"), Value: &template}},
	}); err != nil {
		t.Fatal(err)
	}
}

// wantServing checks that the stage serves a deployment, and that nothing of a rollout remains.
func (s rolledStage) wantServing(t *testing.T, deployment string) {
	t.Helper()
	if got := s.get(t); *got.DeploymentId != deployment || got.CanarySettings != nil || len(got.Variables) > 0 {
		t.Fatalf("the stage serves %s, want %s; canary %+v, variables %v", *got.DeploymentId, deployment, got.CanarySettings, got.Variables)
	}
}

// rolloutReport decodes the output of a rollout, and checks its exit code and outcome.
func rolloutReport(t *testing.T, r clusters.Result, exit int, outcome rollout.Outcome) (report rollout.Report) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil || r.Exit != exit || report.Outcome != outcome {
		t.Fatalf("got %+v (%v), want exit code %d and the outcome %s", r, err, exit, outcome)
	}
	return report
}

// clientCounts counts what the clients of a stage experience, independently of the edges' own counts.
type clientCounts struct{ requests, affected atomic.Int64 }

// callSteadily calls the tenant's API through every edge until the test ends.
func callSteadily(t *testing.T, c *clusters.Cluster, w *tenant.Tenant) *clientCounts {
	counts := &clientCounts{}
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	for _, edge := range c.Edges {
		clients.Go(func() {
			client := w.Client(edge)
			defer client.CloseIdleConnections()
			for tick := time.Tick(4 * time.Millisecond); t.Context().Err() == nil; <-tick {
				_, err := w.Call(t.Context(), client)
				counts.requests.Add(1)
				if _, answered := errors.AsType[*tenant.Error](err); answered {
					counts.affected.Add(1)
				}
			}
		})
	}
	return counts
}

func TestRollout(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, Edges: 2, OwnPorts: true})
	w := settle(t, c)
	stage := rolledStage{apigateway.NewFromConfig(accessKey{"test", "test"}.config(c.Nodes[0])), w.API}
	var nodes []string
	for _, node := range c.Nodes {
		nodes = append(nodes, "http://"+node.API)
	}
	command := func(args ...string) []string {
		return slices.Concat([]string{"api", "rollout", "tenant/test", "--region", "us-west-2", "--api", strings.Join(nodes, ",")}, args)
	}
	run := func(t *testing.T, args ...string) clusters.Result {
		t.Helper()
		r, err := clusters.Run(within(t, 3*patience), binary, command(args...)...)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	quick := append([]string{"-o", "json"}, quickSteps...)
	// background starts a rollout, and returns once its canary has a percentage of the requests.
	background := func(t *testing.T, percent float64, args ...string) (cmd *exec.Cmd, canary string) {
		t.Helper()
		cmd = exec.CommandContext(t.Context(), binary, command(args...)...)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the canary", func() error {
			got := stage.get(t).CanarySettings
			if got == nil || got.PercentTraffic != percent {
				return fmt.Errorf("the canary is %+v", got)
			}
			canary = *got.DeploymentId
			return nil
		})
		return cmd, canary
	}
	// killed leaves an unfinished rollout at 25%.
	killed := func(t *testing.T) (canary string) {
		t.Helper()
		cmd, canary := background(t, 25, "--steps", "25,100", "--hold", "1h")
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // The error only says that the process was killed.
		return canary
	}
	serving := *stage.get(t).DeploymentId

	t.Run("a wider policy", func(t *testing.T) {
		// The tenant's own policy denies all other endpoints.
		stage.setPolicy(t, allowCallers)
		report := rolloutReport(t, run(t, quick...), 2, rollout.Inconclusive)
		if doubts := report.Evidence.OpenDoubts(); len(report.Steps) > 0 || !slices.Equal(doubts, []string{"wider-policy"}) {
			t.Errorf("got %+v", report)
		}
		stage.wantServing(t, serving)
		// The other rollouts start from the wider policy.
		stage.patch(t, types.OpReplace, "/deploymentId", report.New)
		serving = report.New
	})

	t.Run("too little traffic", func(t *testing.T) {
		report := rolloutReport(t, run(t, "-o", "json", "--hold", "0s", "--timeout", "2s"), 2, rollout.Inconclusive)
		if len(report.Steps) != 1 || report.Steps[0].Passed {
			t.Errorf("got %+v", report)
		}
		stage.wantServing(t, serving)
	})

	t.Run("a user's canary", func(t *testing.T) {
		stage.patch(t, types.OpReplace, "/canarySettings/percentTraffic", "7")
		for _, args := range [][]string{quickSteps, {"--revert"}} {
			if r := run(t, args...); r.Exit != 2 || !strings.Contains(r.Stderr, "a canary that no rollout owns") {
				t.Errorf("rollout %v = %+v, want exit 2 because no rollout owns the canary", args, r)
			}
		}
		stage.patch(t, types.OpRemove, "/canarySettings", "")

		// The user takes the canary over while a rollout is running.
		cmd, _ := background(t, 5, "--hold", "1h")
		stage.patch(t, types.OpReplace, "/canarySettings/deploymentId", serving)
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 2 || stage.get(t).CanarySettings == nil {
			t.Fatalf("the rollout ended with %v, and left the canary %+v", err, stage.get(t).CanarySettings)
		}
		stage.patch(t, types.OpRemove, "/canarySettings", "")
	})

	t.Run("a policy that denies everybody", func(t *testing.T) {
		stage.setPolicy(t, allowCallers, denyCallers)
		clients := callSteadily(t, c, w)
		report := rolloutReport(t, run(t, quick...), 1, rollout.Regressed)
		requests, affected := float64(clients.requests.Load()), float64(clients.affected.Load())
		// Edges choose the canary's requests at random, so allow for five standard deviations.
		if limit := 0.05*requests + 5*math.Sqrt(0.05*requests); affected == 0 || affected > limit {
			t.Errorf("%v of %v requests were denied", affected, requests)
		}
		if len(report.Steps) != 1 || len(report.Causes) != 1 || report.Causes[0].DeniedBy.Sid != "Nobody" || len(report.Unconfirmed) > 0 {
			t.Errorf("got %+v", report)
		}
		stage.wantServing(t, serving)
	})

	t.Run("an implicit deny", func(t *testing.T) {
		stage.setPolicy(t, strings.Replace(allowCallers, "execute-api:/*", "execute-api:/prod/*", 1))
		callSteadily(t, c, w)
		r := run(t, quickSteps...)
		if r.Exit != 1 || !strings.Contains(r.Stdout, "allows what statement 0 (Callers) of the old policy allowed") {
			t.Errorf("got %+v", r)
		}
		stage.wantServing(t, serving)
	})
	stage.setPolicy(t, allowCallers)

	t.Run("5xx responses", func(t *testing.T) {
		stage.setTemplate(t, "not JSON")
		defer stage.setTemplate(t, `{"statusCode":200}`)
		callSteadily(t, c, w)
		report := rolloutReport(t, run(t, quick...), 1, rollout.Regressed)
		if !strings.Contains(report.Reason, "5xx") || len(report.Causes) != 1 || report.Causes[0].Status != http.StatusInternalServerError {
			t.Errorf("got %+v", report)
		}
		stage.wantServing(t, serving)
	})

	t.Run("interrupted", func(t *testing.T) {
		if runtime.GOOS == "windows" {
			t.Skip("Windows cannot send an interrupt to another process")
		}
		cmd, _ := background(t, 5, "--hold", "1h")
		if err := cmd.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 2 {
			t.Errorf("the rollout ended with %v", err)
		}
		stage.wantServing(t, serving)
	})

	t.Run("killed and reverted", func(t *testing.T) {
		killed(t)
		rolloutReport(t, run(t, "-o", "json", "--revert"), 0, rollout.Withdrawn)
		stage.wantServing(t, serving)
	})

	t.Run("killed and resumed", func(t *testing.T) {
		canary := killed(t)
		if got := *stage.get(t).DeploymentId; got != serving {
			t.Fatalf("the killed rollout changed the stage's deployment to %s", got)
		}
		callSteadily(t, c, w)
		report := rolloutReport(t, run(t, quick...), 0, rollout.Promoted)
		if !report.Resumed || len(report.Steps) != 2 || report.Steps[0].Percent != 25 {
			t.Errorf("got %+v", report)
		}
		stage.wantServing(t, canary)
		serving = canary
	})

	t.Run("killed, and then a harmless change", func(t *testing.T) {
		canary := killed(t)
		stage.setPolicy(t, strings.Replace(allowCallers, "Callers", "Everybody", 1))
		clients := callSteadily(t, c, w)
		report := rolloutReport(t, run(t, quick...), 0, rollout.Promoted)
		if report.Resumed || report.New == canary || len(report.Steps) != 3 || report.Steps[0].Edges != 2 || clients.affected.Load() > 0 {
			t.Errorf("got %+v, and %d affected requests", report, clients.affected.Load())
		}
		stage.wantServing(t, report.New)
		serving = report.New
	})

	t.Run("a lost node", func(t *testing.T) {
		cmd, canary := background(t, 5, quickSteps...)
		if err := c.Nodes[0].Kill(); err != nil {
			t.Fatal(err)
		}
		callSteadily(t, c, w)
		if err := cmd.Wait(); err != nil {
			t.Fatal(err)
		}
		nodes = nodes[1:]
		stage.gateway = apigateway.NewFromConfig(accessKey{"test", "test"}.config(c.Nodes[1]))
		stage.wantServing(t, canary)
		serving = canary
	})

	t.Run("a missing edge", func(t *testing.T) {
		lost := c.Edges[1]
		if err := lost.Kill(); err != nil {
			t.Fatal(err)
		}
		callSteadily(t, c, w)
		r := run(t, "-o", "json", "--steps", "50,100", "--hold", "0s", "--min-requests", "1", "--timeout", "2s")
		report := rolloutReport(t, r, 2, rollout.Inconclusive)
		if !strings.Contains(report.Reason, lost.ID) || report.Unconfirmed[lost.ID] == "" {
			t.Errorf("got %+v", report)
		}
		stage.wantServing(t, serving)
	})
}

// TestRolloutInSecondAccount checks that a user of the second account can roll out with exactly the
// permissions that docs/guides/rollout.md lists.
func TestRolloutInSecondAccount(t *testing.T) {
	c, err := clusters.New(clusters.Config{Binary: binary, Dir: t.TempDir(), Nodes: 3, Edges: 1, Auth: "sigv4"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	ctx := within(t, 3*patience)
	if err := clusters.StartAll(ctx, c.All()...); err != nil {
		t.Fatal(err)
	}
	first := firstKey(t, c)
	node := follower(t, c, first)
	var second accessKey
	created := first.as(t, node, "admin", "account", "create", "team-b", "-o", "json")
	if err := json.Unmarshal([]byte(created.Stdout), &second); err != nil {
		t.Fatalf("decoding the output of account create %+v failed: %v", created, err)
	}
	vpc, api := privateAPI(t, ctx, second.config(node))
	stage := rolledStage{apigateway.NewFromConfig(second.config(node)), api}
	if r := second.as(t, node, "wait", "--latest"); r.Exit != 0 {
		t.Fatalf("wait --latest = %+v, want exit 0", r)
	}

	users := iam.NewFromConfig(second.config(node))
	if _, err := users.CreateUser(ctx, &iam.CreateUserInput{UserName: new("ci")}); err != nil {
		t.Fatal(err)
	}
	key, err := users.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: new("ci")})
	if err != nil {
		t.Fatal(err)
	}
	ci := accessKey{awssdk.ToString(key.AccessKey.AccessKeyId), awssdk.ToString(key.AccessKey.SecretAccessKey)}
	manual, err := os.ReadFile("../../docs/guides/rollout.md")
	if err != nil {
		t.Fatal(err)
	}
	_, policy, _ := strings.Cut(string(manual), "```json\n")
	policy, _, _ = strings.Cut(strings.ReplaceAll(policy, "a1b2c3d4e5", api), "```")
	policy = strings.ReplaceAll(policy, "stages/prod", "stages/test")
	grant := func(policy string) {
		in := &iam.PutUserPolicyInput{UserName: new("ci"), PolicyName: new("rollout"), PolicyDocument: &policy}
		if _, err := users.PutUserPolicy(ctx, in); err != nil {
			t.Fatal(err)
		}
	}
	args := append([]string{"api", "rollout", "team-b/test", "--region", "us-west-2", "--steps", "50,100", "-o", "json"}, quickSteps...)

	serving := *stage.get(t).DeploymentId
	grant(strings.Replace(policy, "postern:GetCanaryCounts", "postern:Wait", 1))
	if r := ci.as(t, node, args...); r.Exit != 2 || !strings.Contains(r.Stderr, "postern:GetCanaryCounts") {
		t.Errorf("without the permission: %+v", r)
	}
	stage.wantServing(t, serving)
	grant(policy)

	loading, stop := context.WithCancel(ctx)
	load := exec.CommandContext(loading, binary, "api", "bench", api+"/test", "--from", vpc, "--rate", "200", "--for", "3m")
	load.Env = append(os.Environ(), "POSTERN_API=http://"+node.API, "AWS_REGION=us-west-2",
		"AWS_ACCESS_KEY_ID="+second.ID, "AWS_SECRET_ACCESS_KEY="+second.Secret, "AWS_SESSION_TOKEN=")
	load.Stderr = t.Output()
	if err := load.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		stop()
		_ = load.Wait() // The error only says that the process was killed.
	}()
	serving = rolloutReport(t, ci.as(t, node, args...), 0, rollout.Promoted).New
	stage.wantServing(t, serving)
	stage.setPolicy(t, denyCallers)
	if report := rolloutReport(t, ci.as(t, node, args...), 1, rollout.Regressed); report.Causes[0].DeniedBy.Sid != "Nobody" {
		t.Errorf("got %+v", report)
	}
	stage.wantServing(t, serving)
}
