package chaos

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/lab"
	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// threatened lists faults of every kind, with the guarantees that each could break. Those guarantees must
// be exercised and must hold.
var threatened = []struct {
	fault      string
	guarantees []int
}{
	{"links leader followers cut", []int{1, 2, 3, 5, 11, 16}},
	{"link leader followers cut", []int{1, 2}},
	{"link followers leader blackhole", []int{1, 2}},
	{"links nodes nodes delay 20ms 10ms", []int{2, 12}},
	{"links nodes nodes loss 5%", []int{2}},
	{"links nodes nodes corrupt 1%", []int{2, 12}},
	{"links nodes nodes reset 2%", []int{1, 2, 16}},
	{"links nodes edges rate 20KB", []int{3, 4}},
	{"links edges nodes cut", []int{3, 4, 11}},
	{"links clients dns1 loss 30%", []int{9}},
	{"links clients dns1 duplicate 50%", []int{9}},
	{"links clients dns1 reorder 50%", []int{9}},

	{"disk leader slow 50ms", []int{1, 2}},
	{"disk leader hang", []int{1, 2, 11}},
	{"disk follower full", []int{1, 2, 11}},
	{"disk nodes lost", []int{1, 2, 11}},
	{"disk edge1 full", []int{3, 4}},

	{"process leader kill", []int{1, 2, 11, 14}},
	{"process majority kill", []int{1, 2, 7, 11}},
	{"process leader pause", []int{1, 2, 11}},
	{"process edge1 loop 1s", []int{3, 4}},
	{"process dns1 kill", []int{11}},

	{"clock follower rate 2", []int{1, 2}},

	{"snapshots edge1 corrupt", []int{3, 6}},
	{"snapshots edge1 unsigned", []int{3, 6}},
	{"snapshots edge1 uncompilable", []int{3, 6}},
	{"snapshots edge1 old", []int{3, 6}},
	{"snapshots edges late 2s 1s", []int{3, 4, 5, 11}},
	// Existing connections keep working, so these faults may have no effect.
	{"certificate edge1 expired", nil},
	{"certificate follower wrong-name", nil},

	{"dns ns1 down", []int{9}},
	{"dns all servfail", []int{9}},

	// This fault comes last, because names that change during the fault appear and disappear an hour late.
	{"clock leader jump +1h", []int{1, 2, 11, 14}},
}

// TestFaults puts one cluster of real processes under load and injects every fault in turn. That takes
// several minutes, so only CI does it. Other runs inject one fault of each kind.
func TestFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("real processes are not for -short")
	}
	dir := t.TempDir()
	binary, err := clusters.Build(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	cluster := filepath.Join(dir, "cluster")
	layout := processes.Layout{MaxStaleness: []time.Duration{0, experiment.TestedBound}}
	end, err := StartTemporaryCluster(t.Context(), binary, cluster, layout, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := end(); err != nil {
			t.Errorf("end of the cluster: %v", err)
		}
	})
	t.Run("load after a fault", func(t *testing.T) { awaitsEdges(t, cluster) })
	t.Run("a power failure ends early", func(t *testing.T) { restartsAfterLapse(t, cluster) })
	t.Run("a test kills all nodes", func(t *testing.T) { killsAllNodesOverHTTP(t, cluster) })
	tried := map[string]bool{}
	for i, f := range threatened {
		kind, _, _ := strings.Cut(f.fault, " ")
		if tried[kind] && !optional.RequireAll() {
			continue
		}
		tried[kind] = true
		t.Run(strings.ReplaceAll(f.fault, " ", "_"), func(t *testing.T) {
			text := formatExperiment(f.fault, "", []faultStep{{fault: f.fault, duration: 3 * time.Second}})
			e, mistakes := experiment.Parse(text)
			if len(mistakes) > 0 {
				t.Fatalf("%v in\n%s", mistakes, text)
			}
			result, err := Run(t.Context(), Config{Experiment: e, Cluster: cluster, Out: filepath.Join(dir, fmt.Sprint(i)), Rate: 10, Seed: uint64(i),
				// A fault that threatens no guarantee may hit nothing.
				Judged: verdict.Config{Drawn: f.guarantees == nil},
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range append(result.Journal.Run, result.Journal.Rollbacks...) {
				if r.Status != "succeeded" {
					t.Errorf("the step %q did not succeed: %v", r.Name(), r.Exception)
				}
			}
			// A fault that exercises no guarantee tests nothing, so its run is rightly inconclusive.
			untested := f.guarantees == nil && result.Outcome.ExitCode == 2 && result.Outcome.Findings[0].Result == verdict.NotTested
			if result.Journal.Status != runner.Completed && !untested {
				t.Errorf("the experiment is %s: %s", result.Journal.Status, result.Outcome.Sentence)
			}
			for _, v := range result.Verdicts {
				if v.Result == check.Violated || v.Result == check.NotExercised && slices.Contains(f.guarantees, v.Guarantee) {
					var evidence strings.Builder
					for _, line := range v.Evidence {
						evidence.WriteString("\n\t" + line.String())
					}
					t.Errorf("guarantee %d, %s: %s: %s%s", v.Guarantee, v.Title, v.Result, v.Why, evidence.String())
				}
			}
		})
	}
}

// awaitsEdges checks that a load starts only once every edge admits calls. Otherwise, the calls to an edge
// that is still denying requests because of a fault before the run would look like violations.
func awaitsEdges(t *testing.T, cluster string) {
	record, err := history.Create(filepath.Join(t.TempDir(), historyFile), func(history.Line) {})
	if err != nil {
		t.Fatal(err)
	}
	defer record.Close()
	l, err := lab.Open(cluster, record)
	if err != nil {
		t.Fatal(err)
	}
	roots, err := l.RootCAs()
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	const lasts = 2 * experiment.TestedBound
	cut, err := fault.Parse("links edge2 nodes cut")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.InjectFault(t.Context(), cut, lasts); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "edge2 denies", func() bool { return time.Since(began) > experiment.TestedBound })
	sockets := &load.Sockets{Record: record, Members: l.Members, Roots: roots}
	defer sockets.Close()
	if _, err := load.New(t.Context(), load.Config{Record: record, Members: l.Members, Transport: sockets, Mix: load.DefaultMix, Rate: 1}); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < lasts {
		t.Errorf("the load was ready after %v, while edge2 denied everything", took)
	}
}

// restartsAfterLapse checks that the lab restarts a node whose power fault the supervisor no longer knows.
func restartsAfterLapse(t *testing.T, cluster string) {
	l, err := lab.Open(cluster, history.New(nil, time.Now, nil))
	if err != nil {
		t.Fatal(err)
	}
	supervisor, err := processes.Find(cluster)
	if err != nil {
		t.Fatal(err)
	}
	hasDeadNode := func() bool {
		var status processes.Status
		if err := supervisor.ReadStatus(t.Context(), &status); err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(status.Members, func(m processes.MemberStatus) bool { return m.State == processes.Ended })
	}
	power, err := fault.Parse("disk follower lost 100%")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.InjectFault(t.Context(), power, 0); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "a write cuts the node's power", func() bool {
		response, err := http.Post("http://"+l.APIAddress()+"/restapis", "application/json", strings.NewReader(`{"name":"a"}`))
		if err == nil {
			response.Body.Close()
		}
		return hasDeadNode()
	})
	if _, err := supervisor.ClearFaults(t.Context(), supervision.Unwanted{}); err != nil {
		t.Fatal(err)
	}
	if err := l.EndAllFaults(t.Context()); err == nil || !strings.Contains(err.Error(), "disappeared early") {
		t.Errorf("EndAllFaults = %v, want an error about the early end", err)
	}
	if hasDeadNode() {
		t.Error("the node was not restarted")
	}
}

// killsAllNodesOverHTTP uses a client that keeps its connection to a node, as most clients do.
func killsAllNodesOverHTTP(t *testing.T, dir string) {
	cluster, err := processes.Find(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, call := range []struct{ method, path, body string }{
		{"GET", "/restapis", ""},
		{"POST", "/_postern/faults", `{"fault": "process nodes kill"}`},
		{"DELETE", "/_postern/faults", ""},
		{"POST", "/_postern/wait", ""},
	} {
		url := "http://" + cluster.State.Addresses.API + call.path
		request, err := http.NewRequestWithContext(t.Context(), call.method, url, strings.NewReader(call.body))
		if err != nil {
			t.Fatal(err)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		if err := errors.Join(err, response.Body.Close()); err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%v: got %s, %s and the error %v, want 200", call, response.Status, body, err)
		}
	}
}
