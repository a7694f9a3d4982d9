package procs_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/tenant"
)

func milliseconds(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }

// TestStaleness measures a private API whose endpoint two edges share. The expected windows come from the
// times at which the test itself injects and ends a fault.
func TestStaleness(t *testing.T) {
	optional.Tool(t, "sh")
	c := up(t, t.TempDir(), "--nodes", "1")
	w := c.tenant(t)
	t.Setenv("POSTERN_API", "http://"+c.addresses.API)
	t.Setenv("AWS_REGION", "us-west-2")
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	run := func(t *testing.T, args ...string) clusters.Result {
		t.Helper()
		r, err := clusters.Run(within(t, 3*patience), binary, args...)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}

	t.Run("api bench", func(t *testing.T) {
		r := run(t, "api", "bench", "tenant/test", "--rate", "50", "--for", "1s", "--max-errors", "0", "-o", "json")
		var got struct {
			Results []struct {
				Decision         string
				Status, Requests int
			}
			Edges map[string]int `json:"responses_by_edge"`
		}
		if err := json.Unmarshal([]byte(r.Stdout), &got); err != nil || r.Exit != 0 {
			t.Fatalf("command result = %+v, %v; want exit 0 and JSON output", r, err)
		}
		if len(got.Results) != 1 || got.Results[0].Decision != "allowed" || got.Results[0].Requests != 50 || len(got.Edges) != 2 {
			t.Errorf("want 50 allowed requests at two edges, got %s", r.Stdout)
		}
		r = run(t, "api", "bench", "tenant/test", "--path", "/missing", "--for", "400ms", "--max-errors", "0")
		if r.Exit != 1 || !strings.Contains(r.Stdout, "at saturation") || !strings.Contains(r.Stdout, "denied") {
			t.Errorf("a path that does not exist: %+v", r)
		}
	})

	t.Run("inconclusive runs", func(t *testing.T) {
		for says, args := range map[string][]string{
			"wrote nothing": {"tenant/test", "--", "sh", "-c", "exit 0"},
			"sh failed":     {"tenant/test", "--", "sh", "-c", "exit 1"},
			"has no stage":  {"tenant/prod", "--", "sh", "-c", "exit 0"},
		} {
			if r := run(t, append([]string{"staleness"}, args...)...); r.Exit != 2 || !strings.Contains(r.Stdout+r.Stderr, says) {
				t.Errorf("want exit code 2 and %q, got %+v", says, r)
			}
		}
	})

	t.Run("an edge is cut off", func(t *testing.T) {
		const interval, cut = 250 * time.Millisecond, 3 * time.Second
		c.fault(t, "links", "edge1", "nodes", "cut")
		// The measured command only waits, while the test makes the change and notes the time.
		measure := exec.CommandContext(within(t, 3*patience), binary, "staleness", "tenant/test", "-o", "json",
			"--max", "1s", "--interval", interval.String(), "--", "sh", "-c", "echo started; read line; exit 0")
		var stdout bytes.Buffer
		measure.Stdout = &stdout
		stdin, err := measure.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		stderr, err := measure.StderrPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := measure.Start(); err != nil {
			t.Fatal(err)
		}
		if line, err := bufio.NewReader(stderr).ReadString('\n'); line != "started\n" {
			t.Fatalf("the command did not start: %q, %v", line, err)
		}
		writing := time.Now()
		version, err := tenant.AWS(t.Context(), http.DefaultClient, c.addresses.API, "DELETE", "/restapis/"+w.API+"/stages/test", nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		written := time.Now()
		if err := stdin.Close(); err != nil {
			t.Fatal(err)
		}
		// This is the length of the fault, not a wait for a state.
		time.Sleep(cut)
		healing := time.Now()
		c.heals(t)
		c.wait(t, version)
		caughtUp := time.Now()
		said, _ := io.ReadAll(stderr)
		_ = measure.Wait()

		var got struct {
			Questions []struct {
				Places []struct {
					Place, After string
					Stale        float64 `json:"stale_ms"`
					Fresh        float64 `json:"fresh_ms"`
					Answers      int     `json:"stale_answers"`
				}
			}
		}
		if err := json.Unmarshal(stdout.Bytes(), &got); err != nil || measure.ProcessState.ExitCode() != 1 {
			t.Fatalf("exit code %d, %v: %s%s", measure.ProcessState.ExitCode(), err, &stdout, said)
		}
		isolated, connected := got.Questions[0].Places[0], got.Questions[0].Places[1]
		t.Logf("the fault outlasted the write by %v: %s", healing.Sub(written), &stdout)
		// The last old answer and the first new answer enclose the end of the window.
		if least := healing.Sub(written) - interval; milliseconds(isolated.Fresh) < least {
			t.Errorf("edge1 was fresh after %v ms, but it was cut off for %v", isolated.Fresh, healing.Sub(written))
		}
		if most := caughtUp.Sub(writing); milliseconds(isolated.Stale) > most {
			t.Errorf("edge1 was stale for %v ms, but it had caught up after %v", isolated.Stale, most)
		}
		if isolated.Answers <= connected.Answers || isolated.After != "403 denied" || connected.After != "403 denied" {
			t.Errorf("want more old answers at edge1, and denials at both edges: %s", &stdout)
		}
	})

	t.Run("an experiment reports the window", func(t *testing.T) {
		dir := t.TempDir()
		file, out := filepath.Join(dir, "cut.yaml"), filepath.Join(dir, "out")
		text := "title: An edge is cut off\nmethod:\n" +
			"- {type: action, name: cut, pauses: {after: 7}, provider: {type: postern, fault: links edge1 nodes cut, for: 4s}}\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		r := run(t, "chaos", "run", file, "--dir", c.dir, "--out", out, "--rate", "10", "-o", "json")
		var got struct {
			Staleness struct {
				Places []struct {
					Max        float64 `json:"max_ms"`
					Resolution float64 `json:"resolution_ms"`
				}
			}
		}
		if err := json.Unmarshal([]byte(r.Stdout), &got); err != nil || len(got.Staleness.Places) != 8 {
			t.Fatalf("command result = %+v, %v; want the staleness of 3 processes, 4 name servers and a resolver as JSON", r, err)
		}
		// The window lasts at least from the first write during the fault until the fault's end.
		imposed := firstTime(t, out, func(l history.Line) bool { return l.Kind == history.Imposed })
		began := firstTime(t, out, func(l history.Line) bool { return l.Kind == history.Fault })
		first := firstTime(t, out, func(l history.Line) bool {
			return l.Kind == history.Write && l.Outcome == history.OK && time.Duration(l.Call)*time.Microsecond > imposed
		})
		edge := got.Staleness.Places[0]
		t.Logf("the fault outlasted the first write by %v; the report says %v ms", began+4*time.Second-first, edge.Max)
		if least := began + 4*time.Second - first; milliseconds(edge.Max+edge.Resolution) < least {
			t.Errorf("the report's window is %v ms, but the fault lasted for %v after a write", edge.Max, least)
		}
		page, err := os.ReadFile(filepath.Join(out, "report.html"))
		if err != nil || !bytes.Contains(page, []byte("t-visibility of edge1")) {
			t.Errorf("the report has no curve for edge1: %v", err)
		}
	})
}

// TestStalenessAsUser measures a change on three nodes with authentication, as a user of a second account who has
// only the actions that the manual lists.
func TestStalenessAsUser(t *testing.T) {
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
	var root accessKey
	created := first.as(t, node, "admin", "account", "create", "team-b", "-o", "json")
	if err := json.Unmarshal([]byte(created.Stdout), &root); err != nil {
		t.Fatalf("decoding the output of account create %+v failed: %v", created, err)
	}
	_, api := privateAPI(t, ctx, root.config(node))
	users := iam.NewFromConfig(root.config(node))
	if _, err := users.CreateUser(ctx, &iam.CreateUserInput{UserName: new("ci")}); err != nil {
		t.Fatal(err)
	}
	key, err := users.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: new("ci")})
	if err != nil {
		t.Fatal(err)
	}
	policy := `{"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Resource": "*", "Action": [
		"postern:Status", "postern:ListAuditEvents", "postern:FollowDnsChanges", "postern:GetSettings", "postern:EnsureClient",
		"postern:Wait", "apigateway:GET", "apigateway:DELETE", "ec2:DescribeVpcEndpoints", "ec2:DescribeNetworkInterfaces"]}}`
	grant := &iam.PutUserPolicyInput{UserName: new("ci"), PolicyName: new("staleness"), PolicyDocument: &policy}
	if _, err := users.PutUserPolicy(ctx, grant); err != nil {
		t.Fatal(err)
	}
	if r := root.as(t, node, "wait", "--latest"); r.Exit != 0 {
		t.Fatalf("wait --latest = %+v, want exit 0", r)
	}
	t.Setenv("POSTERN_API", "http://"+node.API)
	t.Setenv("AWS_REGION", "us-west-2")
	t.Setenv("AWS_ACCESS_KEY_ID", *key.AccessKey.AccessKeyId)
	t.Setenv("AWS_SECRET_ACCESS_KEY", *key.AccessKey.SecretAccessKey)
	r, err := clusters.Run(ctx, binary, "staleness", api+"/test", "--expect", "403", "--", optional.Tool(t, "aws"),
		"--endpoint-url", "http://"+node.API, "--region", "us-west-2",
		"apigateway", "delete-stage", "--rest-api-id", api, "--stage-name", "test")
	if err != nil || r.Exit != 0 || !strings.Contains(r.Stdout, "200 allowed  403 denied") {
		t.Errorf("staleness = %+v, %v; want exit 0 and a change from 200 to 403", r, err)
	}
	if r := root.as(t, node, "status"); r.Exit == 0 {
		t.Errorf("the second account may see the whole status: %+v", r)
	}
}

// firstTime returns the time at which the first matching line of an experiment's history ended.
func firstTime(t *testing.T, results string, matches func(history.Line) bool) time.Duration {
	t.Helper()
	for l, err := range history.ReadFile(filepath.Join(results, "history.jsonl")) {
		if err != nil {
			t.Fatal(err)
		}
		if matches(l) {
			return time.Duration(l.Return) * time.Microsecond
		}
	}
	t.Fatal("the history has no such line")
	return 0
}
