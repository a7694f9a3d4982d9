package experiment

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// A figure is valid exactly if the same probe is, and means the same.
func TestEveryProbeIsAFigure(t *testing.T) {
	const file = "title: t\nmethod:\n- {type: action, name: the kill, provider: {type: postern, fault: process n1 kill}}\n"
	statistics := map[string]string{
		"errors":        "errors: %s",
		"recovery":      "recovery: %s",
		"p95":           "latency: %s p95",
		"p99.9":         "latency: %s p99.9",
		"max":           "latency: %s max",
		"p100":          "latency: %s p100",
		"staleness":     "staleness: %s max",
		"staleness p90": "staleness: %s p90",
	}
	valid := 0
	for _, requests := range strings.Fields("own all edges nodes writes reads dns edge2 n3 dns1 ns2 dns1-resolver revoked leader") {
		for statistic, provider := range statistics {
			for _, period := range []string{"", "before", "During", "after", "during the kill", "after the cut", "soon"} {
				name := strings.TrimSpace(requests + " " + statistic + " " + period)
				keys := fmt.Sprintf(provider, requests)
				if period != "" {
					keys += ", period: " + period
				}
				withProbe, problems := Parse([]byte(file + "- {type: probe, name: p, provider: {type: postern, " + keys + "}}"))
				e, _ := Parse([]byte(file))
				figure, ok := ParseFigure(name)
				if ok = ok && e.AddFigure(name, figure) == nil; ok != (len(problems) == 0) {
					t.Errorf("%q is valid = %t, but its probe has the problems %v", name, ok, problems)
				} else if ok {
					valid++
					want := withProbe.Method[1].Provider.Postern
					want.IsFigure = true
					if !reflect.DeepEqual(figure, want) {
						t.Errorf("%q: got %+v, want %+v", name, figure, want)
					}
				}
			}
		}
	}
	if valid < 300 {
		t.Errorf("only %d figures were valid", valid)
	}
}
