package chaos

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/cmd/postern/cli/clusterflags"
)

func TestFilesNeedATemporaryCluster(t *testing.T) {
	for flags, want := range map[string]string{"dir": "lab <nil>", "with": " <nil>", "with dir": "lab --with needs", "with api": "lab --with needs"} {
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

func TestRepeatedRunKeepsItsLayout(t *testing.T) {
	c := onCluster{Layout: clusterflags.Layout{
		Nodes: 5, Edges: 4, DNSProfile: "aws", DNSSpeed: new(2.0), MaxStaleness: []string{"9s"}, ElectionTimeout: new(2 * time.Second),
		Strict: new(false), Typed: []string{"strict"},
	}}
	c.FunctionConcurrency = 7
	const want = " --nodes 5 --edges 4 --dns-profile aws --dns-speed 2 --max-staleness 9s --election-timeout 2s --no-strict --function-concurrency 7"
	if err := c.CheckLayout(); err != nil || c.layoutFlags().String() != want {
		t.Errorf("got%s and %v", c.layoutFlags(), err)
	}
	fromVariable := onCluster{Layout: clusterflags.Layout{Nodes: 3, Edges: 2, Strict: new(false), DNSProfileFile: "f"}}
	if got := fromVariable.layoutFlags().String(); got != " --dns-profile-file f" {
		t.Errorf("got%s", got)
	}
}
