package chaos

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/cmd/postern/cli/clusterflags"
	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/deploy/project"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/inprocess"
)

func TestFilesNeedATemporaryCluster(t *testing.T) {
	for flags, want := range map[string]string{
		"dir": "lab <nil>", "with": " <nil>", "with dir": "lab --with needs", "with api": "lab --with needs",
	} {
		c := onCluster{Dir: "lab"}
		if c.Typed = strings.Fields(flags); c.Typed[0] == "with" {
			c.With = []string{"postern.yaml"}
		}
		err := c.checkWith()
		if got := fmt.Sprint(c.Dir, " ", err); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q", flags, got, want)
		}
	}
}

func TestWhatNeedsASupervisor(t *testing.T) {
	step := func(provider string) string {
		return "method: [{type: action, name: step, provider: {type: postern, " + provider + "}}]\n"
	}
	const extension = "extensions: [{name: postern, %s}]"
	outage := step("fault: api a down")
	for _, c := range []struct {
		text string
		rate float64
		want string
	}{
		{outage, 0, "<nil>"},
		{"method: [{type: action, name: step, provider: {type: process, path: p}}]", 0, "<nil>"},
		{step("program: kill p") + fmt.Sprintf(extension, "programs: [{name: p, path: p}]"), 0, "<nil>"},
		{outage + fmt.Sprintf(extension, "client: {command: [p]}"), 0, "<nil>"},
		{outage + fmt.Sprintf(extension, "client: {command: [p, '{{url}}']}"), 0, "{{url}} needs"},
		{step("fault: process leader kill"), 0, `the step "step" needs`},
		{outage, 1, "--rate: "},
	} {
		e, errs := experiment.Parse([]byte("title: t\n" + c.text))
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		if got := fmt.Sprint((&onCluster{Rate: &c.rate}).checkWithoutSupervisor(e)); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.text, got, c.want)
		}
	}
}

func TestExperimentOnAClusterWithoutASupervisor(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	const free = "127.0.0.1:0"
	cluster, _ := inprocess.Run(t, local.Config{
		Nodes: 1, Edges: 1, Data: t.TempDir(), API: free, GRPC: free, Admin: free, DNS: free, Proxy: free,
	})
	api := cli.Client{API: []string{"http://" + cluster.Addresses().API}}
	for name, c := range map[string]struct {
		edit  func(*onCluster)
		nodes int
		want  string
	}{
		"no wishes":              {func(*onCluster) {}, 0, "<nil>"},
		"another size":           {func(*onCluster) {}, 5, "the run asks for"},
		"random faults":          {func(c *onCluster) { c.drawn = true }, 5, "<nil>"},
		"a setting":              {func(c *onCluster) { c.Typed = []string{"existing"} }, 0, "apply to a temporary cluster"},
		"the usual concurrency":  {func(c *onCluster) { c.FunctionConcurrency = function.DefaultConcurrency }, 0, "<nil>"},
		"an unusual concurrency": {func(c *onCluster) { c.FunctionConcurrency = 3 }, 0, "the run asks for"},
		"a cluster with TLS":     {func(c *onCluster) { c.api = &cli.Client{API: []string{"https://" + free}} }, 0, "without TLS"},
	} {
		command := onCluster{api: &api, Layout: clusterflags.Layout{Nodes: experiment.DefaultNodes, Edges: experiment.DefaultEdges}}
		c.edit(&command)
		_, end, err := command.cluster(t.Context(), &cli.Globals{}, &experiment.Experiment{Cluster: experiment.Cluster{Nodes: c.nodes}})
		if err == nil {
			err = end()
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %s", name, err, c.want)
		}
	}

	dir, end, err := startStandIn(t.Context(), &api)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { complainIf(&cli.Globals{Stderr: t.Output()}, end()) }()
	withURL := &experiment.Client{Command: []string{"{{url}}"}}
	for _, c := range []struct {
		client  *experiment.Client
		output  string
		hasNote bool
	}{{withURL, "text", true}, {withURL, "json", false}, {&experiment.Client{}, "text", false}, {nil, "text", false}} {
		var stderr strings.Builder
		err := prepareRunning(t.Context(), &cli.Globals{Output: c.output, Stderr: &stderr}, api, dir, &experiment.Experiment{Client: c.client})
		if err != nil || strings.Contains(stderr.String(), "built-in API") != c.hasNote {
			t.Errorf("%+v: got %q and %v", c, stderr.String(), err)
		}
	}
}

// labelled is a cluster that only lists its resources.
type labelled struct {
	adminv1.AdminClient
	all []*adminv1.Label
}

func (l labelled) ListLabels(context.Context, *adminv1.ListLabelsRequest, ...grpc.CallOption) (*adminv1.ListLabelsResponse, error) {
	return &adminv1.ListLabelsResponse{Labels: l.all}, nil
}

func TestClientGetsOnlyWhatItLeavesOpen(t *testing.T) {
	empty, _ := project.Describe(t.Context(), labelled{}, "app")
	withAPI, _ := project.Describe(t.Context(), labelled{all: []*adminv1.Label{{Kind: "api", Id: "a", Stages: []string{"s"}}}}, "app")
	open := experiment.Client{Command: []string{"{{url}}"}}
	for _, c := range []struct {
		system *project.System
		client experiment.Client
		from   string
		hasURL bool
	}{
		{withAPI, open, "app", true},
		{withAPI, experiment.Client{From: "own"}, "own", false},
		{empty, open, "app", false},
		{nil, open, "", false},
	} {
		got, err := (&onCluster{system: c.system}).onSystem(&experiment.Experiment{Client: &c.client})
		if err != nil || got.Client.From != c.from || (got.Client.URL != "") != c.hasURL {
			t.Errorf("%+v: got %+v and %v", c, got.Client, err)
		}
	}
	if got, err := (&onCluster{system: withAPI}).onSystem(&experiment.Experiment{}); got.Client != nil || err != nil {
		t.Errorf("an experiment without a client got %+v and %v", got.Client, err)
	}
}

func TestRepeatedRunKeepsItsLayout(t *testing.T) {
	c := onCluster{Layout: clusterflags.Layout{
		Nodes: 5, Edges: 4, DNSProfile: "aws", DNSSpeed: new(2.0), MaxStaleness: []string{"9s"}, ElectionTimeout: new(2 * time.Second),
		Strict: new(false), Typed: []string{"strict"},
	}}
	c.FunctionConcurrency = 7
	const want = " --nodes 5 --edges 4 --dns-profile aws --dns-speed 2 --max-staleness 9s" +
		" --election-timeout 2s --no-strict --function-concurrency 7"
	if err := c.CheckLayout(); err != nil || c.layoutFlags().String() != want {
		t.Errorf("got%s and %v", c.layoutFlags(), err)
	}
	fromVariable := onCluster{Layout: clusterflags.Layout{Nodes: 3, Edges: 2, Strict: new(false), DNSProfileFile: "f"}}
	if got := fromVariable.layoutFlags().String(); got != " --dns-profile-file f" {
		t.Errorf("got%s", got)
	}
}
