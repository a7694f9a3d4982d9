package chaos

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"html"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/freeport"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/poll"
)

// outcomes holds experiments whose results could look better or worse than they are. The user's system is
// represented by a probe that succeeds while the file DOOR exists.
var outcomes = map[string]struct {
	text     string // delay its title
	code     int
	headline string
	says     string // in the sentence
}{
	"the system stays well":          {hypothesis + method(open), 0, "Held", `"There is a door" held.`},
	"the system deviates":            {hypothesis + method(remove), 1, "Deviated", "after the method, door: exit code 1 instead of 0"},
	"it was unwell before":           {strings.Replace(hypothesis, "[-e,", "[-d,", 1) + method(open), 2, "Never held", "before the first step, door: exit code 1 instead of 0"},
	"it recovers too late":           {hypothesis + "rollbacks: [" + remove + "]\n" + method(open), 1, "Deviated", "after the rollbacks, door: exit code 1 instead of 0"},
	"it deviates for a moment":       {hypothesis + "runtime: {hypothesis: {strategy: continuously, frequency: 0.02}}\n" + method(remove, pause, open), 1, "Deviated", "during the method, door: exit code 1"},
	"it refuses connections":         {answers("REFUSING", "") + method(open), 2, "Never held", "connection refused."},
	"it answers with an error":       {answers("SERVER/500", "") + method(open), 2, "Never held", "status 500 instead of 200"},
	"it does not answer":             {answers("SERVER/slow", "timeout: 0.2") + method(open), 2, "Never held", "no answer within 200ms."},
	"a step's program is missing":    {method(process("action", "no-such-program", "")), 2, "Not done", `The step "step" could not be performed`},
	"a probe's program is missing":   {method(process("probe", "no-such-program", "")), 2, "Not done", `The step "step" could not be performed`},
	"a step's program fails":         {method(process("action", "sh", "[-c, 'echo no such proxy >&2; exit 7']")), 2, "Not done", "exit code 7: no such proxy"},
	"a step in the background fails": {method("{type: action, name: late, background: true, provider: {type: process, path: 'false'}}", open), 2, "Not done", `"late" could not be performed`},
	"a rollback fails":               {"rollbacks: [" + process("action", "'false'", "") + "]\n" + method(open), 2, "Not done", `"step" could not be performed`},
	"a step's call is refused":       {method("{type: action, name: order, provider: {type: http, method: POST, url: 'SERVER/500'}}"), 2, "Not done", "the response was 500"},
	"a fault has no target":          {method("{type: action, name: kill, provider: {type: postern, fault: process edge9 kill, for: 1s}}"), 2, "Not done", `The step "kill" could not be performed`},
	"a fault gets no time":           {hypothesis + method("{type: action, name: cut, provider: {type: postern, fault: links edge1 nodes cut, for: 20s}}"), 2, "Not done", "instead of 20s; to let it run longer, add pauses: {after: 20}"},
	"a step leaves its tolerance":    {method("{type: probe, name: count, tolerance: {type: range, target: stdout, range: [1, 3]}, provider: {type: process, path: echo, arguments: ['5']}}"), 1, "Deviated", `"count" deviated: "5" instead of range [1,3]`},
	"a program dies":                 {method(pause) + program("sh", "[-c, exit 3]"), 1, "Failed", `The program "shop" failed: it exited by itself: exit status 3`},
	"a program has done its work":    {hypothesis + method(open, ask) + program("sh", "[-c, 'until [ -e DOOR.asked ]; do sleep 0.01; done']"), 0, "Held", `"There is a door" held.`},
	"a fault has no pause":           {hypothesis + method(injects("links leader followers cut", 0)), 2, "Not tested", "add pauses"},
	"a DNS name is misspelt":         {hypothesis + method(injects("dns shop.exmaple.com down", 1)), 2, "Not tested", "hit nothing"},
	"a backend is never called":      {hypothesis + method(injects("backend 127.0.0.1:9 refuse", 1)), 2, "Not tested", "hit nothing"},
	"an outage meets nothing":        {hypothesis + method(callsAWS, injects("zone us-west-2c down", 1)), 2, "Not tested", "hit nothing"},
	"an outage meets a call":         {hypothesis + method(callsAWS, injects("region us-west-2 down", 1)), 0, "Held", `"There is a door" held.`},
	"a link is cut":                  {hypothesis + method(injects("links edge1 nodes cut", 1)), 0, "Held", `"There is a door" held.`},
	"a program is killed by a step":  {hypothesis + method("{type: action, name: kill, provider: {type: postern, program: kill shop}}") + program("sleep", "[60]"), 0, "Held", `"There is a door" held.`},
	"a node dies":                    {method("{type: action, name: look, pauses: {after: 0.5}, provider: {type: process, path: sh, arguments: [-c, 'kill -9 NODE']}}") + "rollbacks: [{type: action, name: start, provider: {type: postern, cluster: start n2}}]", 1, "Failed", `The program "n2" failed: it ended by itself: signal: killed`},
	"a safeguard stops it":           {"controls: [{name: s, provider: {type: python, module: chaosaddons.controls.safeguards, arguments: {probes: [{type: probe, name: enough, tolerance: 0, provider: {type: process, path: 'false'}}]}}}]\n" + method(open), 2, "Not done", `The safeguard "enough" did not hold: exit code 1 instead of 0`},
	"a safeguard hangs":              {"controls: [{name: s, provider: {type: python, module: chaosaddons.controls.safeguards, arguments: {probes: [{type: probe, name: shop, frequency: 1, tolerance: 200, provider: {type: http, url: 'SERVER/slow', timeout: 0.2}}]}}}]\n" + method(open), 2, "Not done", `The safeguard "shop" did not hold: no answer within 200ms`},
	"its only fault is dry":          {hypothesis + method("{type: action, name: kill, dry: true, provider: {type: postern, fault: process leader kill}}"), 2, "Not tested", `confirm the hypothesis "There is a door": nothing was broken`},
	"a dead probe finds nothing":     {"steady-state-hypothesis: {title: nothing is lost, probes: [{type: probe, name: lost, tolerance: {type: jsonpath, target: stdout, path: '$.lost[*]', count: 0}, provider: {type: process, path: sh, arguments: [-c, exit 28]}}]}\n" + method(open), 2, "Never held", "before the first step, lost: it returned exit code 28 instead of jsonpath"},
	"a guarantee that nothing broke": {"steady-state-hypothesis: {title: fresh, probes: [{type: probe, name: g, provider: {type: postern, guarantee: 2}}]}\n" + method(open), 2, "Not checked", "guarantee 2 was not exercised"},
	"nothing was asked":              {method(process("probe", "'true'", "")), 0, "Nothing was tested", ""},
	"somebody interrupts it":         {method(long), 2, "Not done", "it was interrupted after"},
	"somebody interrupts a measure":  {method("{type: probe, name: flow, tolerance: 0, " + sleeps("60")), 2, "Not done", "it was interrupted after"},
	"somebody interrupts rollbacks":  {hypothesis + "rollbacks: [{type: action, name: tidy up, " + sleeps("1") + "]\n" + method(open), 2, "Not done", "it was interrupted after"},
	"its terminal closes":            {method(long), 2, "Not done", "it was interrupted after"},
}

// interruptions holds the signals for the experiments that are interrupted.
var interruptions = map[string]syscall.Signal{
	"somebody interrupts it": syscall.SIGINT, "somebody interrupts a measure": syscall.SIGINT, "somebody interrupts rollbacks": syscall.SIGINT,
	"its terminal closes": syscall.SIGHUP,
}

const (
	hypothesis = "steady-state-hypothesis: {title: There is a door, probes: [{type: probe, name: door, tolerance: 0, provider: {type: process, path: test, arguments: [-e, DOOR]}}]}\n"
	open       = "{type: action, name: open, provider: {type: process, path: touch, arguments: [DOOR]}}"
	remove     = "{type: action, name: remove, provider: {type: process, path: rm, arguments: [DOOR]}}"
	ask        = "{type: probe, name: ask, pauses: {after: 0.3}, provider: {type: process, path: touch, arguments: [DOOR.asked]}}"
	pause      = "{type: probe, name: wait, provider: {type: process, path: sleep, arguments: ['0.3']}}"
)

// callsAWS is a step that calls an AWS service in us-west-2.
const callsAWS = "{type: probe, name: call, tolerance: 200, provider: {type: http, url: 'http://GATEWAY/restapis', headers: " +
	"{Authorization: 'AWS4-HMAC-SHA256 Credential=test/20240101/us-west-2/apigateway/aws4_request, SignedHeaders=host, Signature=0'}}}"

var long = "{type: action, name: wait, " + sleeps("60")

// sleeps returns the rest of a step that signals that it has started.
func sleeps(seconds string) string {
	return "provider: {type: process, path: sh, arguments: [-c, 'touch DOOR.begun; sleep " + seconds + "']}}"
}

// injects returns a step that injects a fault and then pauses.
func injects(fault string, seconds int) string {
	return "{type: action, name: break, pauses: {after: " + strconv.Itoa(seconds) + "}, provider: {type: postern, fault: '" + fault + "'}}"
}

func method(steps ...string) string { return "method: [" + strings.Join(steps, ", ") + "]\n" }

func process(kind, path, arguments string) string {
	if arguments != "" {
		arguments = ", arguments: " + arguments
	}
	return "{type: " + kind + ", name: step, provider: {type: process, path: " + path + arguments + "}}"
}

func program(path, arguments string) string {
	return "extensions: [{name: postern, programs: [{name: shop, path: " + path + ", arguments: " + arguments + "}]}]\n"
}

func answers(url, more string) string {
	return "steady-state-hypothesis: {title: It answers, probes: [{type: probe, name: front, tolerance: 200, provider: {type: http, url: '" + url + "', " + more + "}}]}\n"
}

// The exit code, the terminal, the page, the journal and the JUnit file all report the same, correct
// outcome of a run.
func TestOutcomes(t *testing.T) {
	if testing.Short() || runtime.GOOS == "windows" {
		t.Skip("real processes are not for -short, and their programs are those of Unix")
	}
	dir := t.TempDir()
	binary, err := clusters.Build(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	cluster := filepath.Join(dir, "cluster")
	end, err := StartTemporaryCluster(t.Context(), binary, cluster, processes.Layout{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := end(); err != nil {
			t.Error(err)
		}
	})
	gateway := createDefaultVPC(t, cluster)
	// Catch the signal here, so that child processes do not ignore it even if these tests run under nohup.
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(caught) })
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/slow" {
			<-r.Context().Done()
		}
		w.WriteHeader(http.StatusInternalServerError)
	}))
	t.Cleanup(server.Close)
	for name, c := range outcomes {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			door := filepath.Join(dir, "door")
			if err := os.WriteFile(door, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			text := strings.NewReplacer("DOOR", door, "SERVER", server.URL, "REFUSING", "http://"+freeport.Closed,
				"NODE", pidOf(t, cluster, "n2"), "GATEWAY", gateway).Replace(c.text)
			file, out, junit := filepath.Join(dir, "x.yaml"), filepath.Join(dir, "out"), filepath.Join(dir, "junit.xml")
			if err := os.WriteFile(file, []byte("title: "+name+"\n"+text), 0o600); err != nil {
				t.Fatal(err)
			}
			run := exec.CommandContext(t.Context(), binary, "chaos", "run", file, "--dir", cluster, "--rate", "0", "--out", out, "--junit", junit)
			var said strings.Builder
			run.Stdout, run.Stderr = &said, &said
			if err := run.Start(); err != nil {
				t.Fatal(err)
			}
			if by, ok := interruptions[name]; ok {
				poll.Until(t, "the step has begun", func() bool { _, err := os.Stat(door + ".begun"); return err == nil })
				if err := run.Process.Signal(by); err != nil {
					t.Fatal(err)
				}
			}
			var exit *exec.ExitError
			if err := run.Wait(); err != nil && !errors.As(err, &exit) || run.ProcessState.ExitCode() != c.code {
				t.Fatalf("%v, want exit code %d:\n%s", err, c.code, said.String())
			}
			agree(t, out, junit, said.String(), c.code, c.headline, c.says)
		})
	}
}

// createDefaultVPC gives outages something to take down. It returns the address of the cluster's API.
func createDefaultVPC(t *testing.T, cluster string) (api string) {
	t.Helper()
	found, err := processes.Find(cluster)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := channel.ToCluster("passthrough:///"+found.State.Addresses.API, insecure.NewCredentials())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := ec2v1.NewEC2Client(conn).DescribeSubnets(t.Context(), &ec2v1.DescribeSubnetsRequest{}); err != nil {
		t.Fatal(err)
	}
	return found.State.Addresses.API
}

// silent is a cluster whose control plane is gone.
type silent struct{}

func (silent) AwaitConvergence(context.Context, time.Duration, bool) {}
func (silent) RecordStateHashes(context.Context)                     {}
func (silent) RestartFollower(context.Context) error                 { return errors.New("no node runs") }
func (silent) RecordFinalState(context.Context) error                { return errors.New("connection refused") }

// An experiment gets a verdict even if the control plane no longer responds at the end.
func TestNobodyAnswersAtTheEnd(t *testing.T) {
	var j runner.Journal
	e := &experiment.Experiment{}
	session := Session{Observer: NewObserver(nil), Steps: runner.Config{Experiment: e}, RestartFollower: silent{}.RestartFollower}
	session.recordFinalState(t.Context(), silent{}, &j)
	got := verdict.ComputeOutcome(e, &j, nil, verdict.Config{})
	if want := `The program "the control plane" failed: no node answered at the end: connection refused.`; got.ExitCode != 1 || got.Sentence != want {
		t.Errorf("%+v, want %s", got, want)
	}
}

// agree checks that all reports of a run agree.
func agree(t *testing.T, out, junit, terminal string, code int, headline, says string) {
	t.Helper()
	var journal struct {
		Outcome  verdict.Outcome
		Status   runner.Status
		Deviated bool
	}
	text, err := os.ReadFile(filepath.Join(out, journalFile))
	if err == nil {
		err = json.Unmarshal(text, &journal)
	}
	if o := journal.Outcome; err != nil || o.ExitCode != code || o.Headline != headline || !strings.Contains(o.Sentence, says) {
		t.Errorf("journal: %v, %+v, want %s", err, o, says)
	}
	if good := journal.Status == runner.Completed && !journal.Deviated; good != (code == 0) {
		t.Errorf("Chaos Toolkit's part of the journal: %s, deviated: %v", journal.Status, journal.Deviated)
	}
	if code == 2 {
		// Only JSON tells the kinds of missing evidence apart.
		headline = "Inconclusive"
	}
	if !strings.Contains(terminal, headline+". "+journal.Outcome.Sentence) {
		t.Errorf("terminal:\n%s", terminal)
	}
	page, err := os.ReadFile(filepath.Join(out, ReportFile))
	title := regexp.MustCompile(`<title>([^<]*)</title>`).FindStringSubmatch(string(page))
	if err != nil || len(title) == 0 || !strings.HasPrefix(title[1], headline) || !strings.Contains(html.UnescapeString(string(page)), journal.Outcome.Sentence) {
		t.Errorf("page: %v, %q", err, title)
	}
	var suite struct {
		Failures int `xml:"failures,attr"`
		Errors   int `xml:"errors,attr"`
	}
	text, err = os.ReadFile(junit)
	if err == nil {
		err = xml.Unmarshal(text, &suite)
	}
	if err != nil || (suite.Failures > 0) != (code == 1) || (suite.Errors > 0) != (code == 2) {
		t.Errorf("JUnit: %v\n%s", err, text)
	}
}

// pidOf returns the process ID of a member.
func pidOf(t *testing.T, cluster, name string) string {
	t.Helper()
	var pid string
	poll.Until(t, name+" runs", func() bool {
		client, err := processes.Find(cluster)
		if err != nil {
			return false
		}
		var status processes.Status
		if err := client.ReadStatus(t.Context(), &status); err != nil {
			return false
		}
		for _, m := range status.Members {
			if m.Name == name && m.Ready {
				pid = strconv.Itoa(m.PID)
				return true
			}
		}
		return false
	})
	return pid
}
