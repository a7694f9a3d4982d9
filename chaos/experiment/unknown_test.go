package experiment

import (
	"fmt"
	"strings"
	"testing"
)

func TestChecksThatCannotRunAreRefused(t *testing.T) {
	probe := func(keys string) string {
		return "{type: probe, name: p, " + keys + ", provider: {type: postern, latency: edges p99}}"
	}
	method := func(keys string) string { return "method: [" + probe(keys) + "]\n" }
	sound := probe("tolerance: [0, 1]")
	const empty = "method: []\n"
	const request = "method: [{type: probe, name: p, tolerance: 200, provider: {type: http, url: x, %s}}]"
	for _, test := range []struct{ text, want string }{
		{empty + "hypothesis: {probes: [" + sound + "]}", "write steady-state-hypothesis"},
		{empty + "afterwards: [" + sound + "]", "would never run"},
		{empty + "successCriteria: {errors: 0}", "nothing would check it"},
		{method("threshold: [0, 1]"), "write tolerance"},
		{method("below: 5"), "write tolerance"},
		{method("tolerance: [0, 9], max: 1"), "write tolerance"},
		{"method: [" + sound + ", {ref: p, tolerance: 0}]", "a reference repeats"},
		{fmt.Sprintf(request, "expected_body: ok"), "write tolerance"},
		{fmt.Sprintf(request, "expected_status: 200"), ""},
		{method("description: d, x-limit: 1") + "owner: me", ""},
		{"checks: [&p " + sound + "]\nmethod: [*p]", ""},
		{method("tolerance: [5, 1]"), "write [1, 5]"},
		{method("tolerance: [0, 60000ms]"), "without units"},
		{method("tolerance: [0, 60,000]"), "without units"},
		{method("tolerance: 1s"), "without units"},
		{empty + "nodes: 5", "cluster: {nodes: 5}"},
		{empty + "cluster: {edges: 5}", "cluster: {nodes: 5}"},
		{empty + "extensions: [{name: postern, cluster: {nodes: 0}}]", "from 1 to 7"},
		{empty + "extensions: [{name: postern, cluster: {max_staleness: {edge3: 2s}}}]", "edge1 to edge2"},
	} {
		_, errs := Parse([]byte("title: t\n" + test.text))
		if (len(errs) == 0) != (test.want == "") || !strings.Contains(fmt.Sprint(errs), test.want) {
			t.Errorf("%s\nhas the errors %v, want %q", test.text, errs, test.want)
		}
	}
}
