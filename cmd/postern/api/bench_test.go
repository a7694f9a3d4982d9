package api

import (
	"strings"
	"testing"
	"time"
)

func TestBenchLimits(t *testing.T) {
	limited := benchCmd{MaxP99: new(time.Second)}
	edges := map[string]int{"edge1": 10}
	for name, test := range map[string]struct {
		command benchCmd
		report  benchReport
		// want is a part of the only problem. It is empty if the run passes.
		want string
	}{
		"within the limit":     {limited, benchReport{Edges: edges}, ""},
		"too slow":             {limited, benchReport{Edges: edges, Latency: latencies{P99: 1001}}, "exceeds --max-p99"},
		"an edge is missing":   {limited, benchReport{Edges: edges, Missing: []string{"edge2"}}, "not proven"},
		"every request failed": {limited, benchReport{Edges: edges, ErrorPercent: 100}, "Every request failed"},
		"no response":          {benchCmd{}, benchReport{}, "No request got a response"},
	} {
		got := strings.Join(test.command.problems(t.Context(), &test.report), " ")
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: the problems are %q, want %q", name, got, test.want)
		}
	}
	zero := benchCmd{For: time.Second, Connections: 1, MaxP99: new(time.Duration(0))}
	if err := zero.Validate(); err == nil || !strings.Contains(err.Error(), "--max-p99") {
		t.Errorf("--max-p99 0 gives %v", err)
	}
}
