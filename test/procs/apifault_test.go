package procs_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/posterntest"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/tenant"
)

// statusesOf calls a tenant's API several times, each time on a new connection.
func statusesOf(t *testing.T, w *tenant.Tenant, edge *processes.Process, calls int) (statuses []int) {
	t.Helper()
	for range calls {
		client := w.Client(edge)
		_, err := w.Call(t.Context(), client)
		client.CloseIdleConnections()
		if refusal, isRefused := errors.AsType[*tenant.Error](err); isRefused {
			statuses = append(statuses, refusal.Status)
			continue
		}
		mustAll(t, err)
		statuses = append(statuses, http.StatusOK)
	}
	return statuses
}

// listedFault is an element of the output of `postern fault list`.
type listedFault struct {
	Fault          string
	Hits           int
	HitsIncomplete bool `json:"hits_incomplete"`
}

func expectOnlyFault(t *testing.T, printed string, want listedFault) {
	t.Helper()
	var listed struct{ Faults []listedFault }
	if err := json.Unmarshal([]byte(printed), &listed); err != nil || !slices.Equal(listed.Faults, []listedFault{want}) {
		t.Errorf("fault list printed %s (%v), want %+v", printed, err, want)
	}
}

// The edges of a supervisor are separate processes, and still count the first requests together.
func TestFirstRequestsOfSeparateEdges(t *testing.T) {
	c := up(t, t.TempDir(), "--nodes", "1", "--edges", "3")
	w := c.tenant(t)
	const fault = "api tenant/test status 503 first 4"
	for range 2 {
		c.fault(t, fault)
		if got, want := statusesOf(t, w, c.edges(), 8), []int{503, 503, 503, 503, 200, 200, 200, 200}; !slices.Equal(got, want) {
			t.Errorf("got the statuses %v, want %v", got, want)
		}
		expectOnlyFault(t, c.faults(t, "list", "-o", "json"), listedFault{Fault: fault, Hits: 4})
		c.faults(t, "clear")
	}
	r, err := clusters.Run(within(t, patience), binary, "fault", "add", "--dir", c.dir, fault, "--", binary, "version")
	if err != nil || r.Exit != 1 || !strings.Contains(r.Stderr, fault+": no hits") {
		t.Errorf("a program that calls no API: %+v, %v", r, err)
	}
}

// A user of the first account breaks an API of the second account, and the fault outlives the replacement of every node.
func TestAPIFaultWithAuthentication(t *testing.T) {
	optional.Tool(t, "curl")
	c, first := startWithAuthentication(t, clusters.Config{Nodes: 3, Edges: 1})
	node := follower(t, c, first)
	second := createAccount(t, first, node)
	vpc, api := privateAPI(t, within(t, patience), second.config(node))
	tester, allow := restrictedUser(t, first, node)
	expect := func(k accessKey, exit int, want string, args ...string) clusters.Result {
		t.Helper()
		r := k.as(t, node, args...)
		if r.Exit != exit || !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Errorf("%v: got %+v, want the exit code %d and %q", args, r, exit, want)
		}
		return r
	}
	url := "https://" + api + ".execute-api.us-west-2.amazonaws.com/test/"
	expectStatus := func(want string) {
		t.Helper()
		expect(second, 0, "status "+want, "vpc", "exec", vpc, "--", "curl", "-sS", "--max-time", "20", "-w", "status %{http_code}", url)
	}

	const fault = "api team-b GET / status 503 first 2"
	adding := []string{"fault", "add", "--for", "10m", fault}
	expect(tester, 1, "not authorized to perform: postern:SetDnsFault", adding...)
	expect(second, 1, "postern:SetDnsFault affects all accounts", adding...)
	allow("postern:ListDnsFaults", "postern:SetDnsFault", "postern:ClearDnsFaults", "postern:Status")
	expect(tester, 0, "each edge counts the first 2 by itself", adding...)
	expectStatus("503")
	expect(second, 1, fault, "vpc", "why", vpc, url)
	expectOnlyFault(t, expect(tester, 0, fault, "fault", "list", "-o", "json").Stdout, listedFault{Fault: fault, Hits: 1})

	var addresses []string
	for _, p := range c.Nodes {
		addresses = append(addresses, p.GRPC)
	}
	for _, p := range c.Nodes {
		mustAll(t, p.Kill(), os.RemoveAll(p.Dir), p.Start("--join", strings.Join(addresses, ",")), p.AwaitReady(within(t, patience)))
	}
	expect(second, 0, "", "wait", "--latest", "--timeout", "50s")
	expectStatus("503")
	expectStatus("200")
	// Nodes do not apply the fault, so they have forgotten no hits.
	expectOnlyFault(t, expect(tester, 0, fault, "fault", "list", "-o", "json").Stdout, listedFault{Fault: fault, Hits: 2})
	expect(tester, 0, fault, "fault", "clear")
}

// A command whose fault is replaced before any hit fails, and leaves the other fault alone.
func TestReplacedFaultOfAProgram(t *testing.T) {
	var dev setup.Addresses
	clusters.Serve(t, exec.Command(binary, "dev", "--ports", "auto", "--nodes", "1"), &dev)
	for _, api := range []string{dev.API, up(t, t.TempDir(), "--nodes", "1", "--edges", "1").addresses.API} {
		flag := "--api=http://" + api
		const first, second = "api all status 503", "api all slow 10ms"
		r, err := clusters.Run(within(t, patience), binary, "fault", "add", flag, first, "--", binary, "fault", "add", flag, "--for=10m", second)
		for _, want := range []string{`has replaced "` + first, first + `: it was replaced by "` + second} {
			if err != nil || r.Exit != 1 || !strings.Contains(r.Stderr, want) {
				t.Errorf("got %+v and %v, want %q", r, err, want)
			}
		}
		r, err = clusters.Run(within(t, patience), binary, "fault", "list", flag, "-o", "json")
		mustAll(t, err)
		expectOnlyFault(t, r.Stdout, listedFault{Fault: second})
	}
}

// The hits of a fault still count after the program has reset the cluster, as a test suite does when it ends.
func TestHitsBeforeAReset(t *testing.T) {
	optional.Tool(t, "curl")
	var dev setup.Addresses
	clusters.Serve(t, exec.Command(binary, "dev", "--ports", "auto", "--nodes", "1"), &dev)
	for _, api := range []string{dev.API, up(t, t.TempDir(), "--nodes", "1", "--edges", "1").addresses.API} {
		call := "curl -sS http://" + api + "/restapis; "
		reset := "curl -fsS -X POST http://" + api + "/_postern/reset; "
		for _, c := range []struct {
			script, minHits string
			exit            int
		}{
			{reset + call, "0", 1},
			{call + reset, "1", 1},
			{call + reset + call, "2", 1},
			{call + "exit 7", "2", 7},
		} {
			r, err := clusters.Run(within(t, patience), binary, "fault", "add", "--api=http://"+api, "calls apigateway status 503",
				"--min-hits", c.minHits, "--", "sh", "-c", c.script)
			if err != nil || r.Exit != c.exit {
				t.Errorf("%s with --min-hits %s: got %+v and %v, want the exit code %d", c.script, c.minHits, r, err, c.exit)
			}
		}
	}
}

// A fault whose end only a supervisor knows does not outlast that supervisor. Other faults do.
func TestTimedFaultsEndWithTheirSupervisor(t *testing.T) {
	const lasting = "api tenant header X-Test=a status 429"
	c := up(t, filepath.Join(t.TempDir(), "old"), "--nodes", "1", "--edges", "1")
	w := c.tenant(t)
	addFaults := func() {
		c.fault(t, "api tenant status 503")
		c.fault(t, "dns ns1 down")
		(&faultLife{t: t, addresses: c.addresses}).order(http.MethodPost, "/_postern/faults", `{"fault": "`+lasting+`"}`, nil)
	}
	expectLasting := func() {
		t.Helper()
		listed := (&faultLife{t: t, addresses: c.addresses}).list()
		if len(listed) != 1 || listed[0].Fault != lasting {
			t.Errorf("the list has %+v, want only %s", listed, lasting)
		}
		if got := statusesOf(t, w, c.edges(), 1); got[0] != http.StatusOK {
			t.Errorf("got the status %d", got[0])
		}
	}

	addFaults()
	c.run(t, "kill", "n1")
	c.run(t, "down")
	c = up(t, c.dir)
	expectLasting()

	addFaults()
	dir, _ := c.moveByBackup(t)
	c = up(t, dir, "--nodes", "1", "--edges", "1")
	expectLasting()
}

// `check` and `vpc why` call a stage broken only if the faults select all of its requests.
func TestFaultOfOneRouteLeavesTheStageWorking(t *testing.T) {
	c := posterntest.Start(t)
	const mock = `{"get": {"responses": {"200": {}}, "x-amazon-apigateway-integration": {"type": "mock",
		"requestTemplates": {"application/json": "{\"statusCode\": 200}"}, "responses": {"default": {"statusCode": "200"}}}}}`
	api := c.Deploy(t, `{"openapi": "3.0.1", "info": {"title": "shop"}, "paths": {"/pets": `+mock+`, "/pets/{id}": `+mock+`}}`)
	t.Setenv("AWS_ACCESS_KEY_ID", api.Account)
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	expect := func(exit int, args ...string) {
		t.Helper()
		r, err := clusters.Run(within(t, patience), binary, append(args, "--api", c.URL)...)
		if err != nil || r.Exit != exit {
			t.Errorf("%v: got %+v and %v, want the exit code %d", args, r, err, exit)
		}
	}
	for _, step := range []struct {
		selector string
		exit     int
	}{{"GET /pets", 0}, {"/pets/1", 0}, {"/pets/{id}", 1}} {
		c.Inject(t, "api shop "+step.selector+" status 503")
		expect(step.exit, "check")
		expect(step.exit, "vpc", "why", "internet", "shop/test")
		expect(1, "vpc", "why", "internet", api.URL+"/pets")
	}
	for _, selector := range []string{"/pest", "POST", "/pets/1/toys", "DELETE /pets/*"} {
		err := c.AddFault(t.Context(), "api shop/test "+selector+" down")
		if err == nil || !strings.Contains(err.Error(), "it has GET /pets, GET /pets/{id}") {
			t.Errorf("%s: got %v, want a list of the routes", selector, err)
		}
	}
}
