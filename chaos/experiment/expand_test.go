package experiment

import (
	"testing"
	"time"
)

func TestVariablesInFaultsAndCluster(t *testing.T) {
	const text = `
title: t
configuration: {n: 3, strength: delay 1ms}
extensions: [{name: postern, rate: "${n}", cluster: {nodes: "${n}", election_timeout: "${n}s"}}]
method: [{type: action, name: a, provider: {type: postern, fault: "links n1 n2 ${strength}", for: "${n}s"}}]`
	for _, test := range []struct {
		strength, want string
		isPlacebo      bool
	}{
		{"delay 70ms", "delay 70ms", false},
		{"delay 70ms 0ms", "delay 70ms", false},
		{"delay 0ms", "delay 0s", true},
		{"reset 0%", "reset 0%", true},
	} {
		e, problems := Options{Variables: map[string]any{"n": "5", "strength": test.strength}}.Parse([]byte(text))
		if len(problems) > 0 {
			t.Fatal(problems)
		}
		step := e.Method[0].Provider.Postern
		if step.Fault.String() != "links n1 n2 "+test.want || step.IsPlacebo != test.isPlacebo || step.For != 5*time.Second {
			t.Errorf("%s: got the step %+v", test.strength, step)
		}
		if e.Cluster.Nodes != 5 || e.Cluster.ElectionTimeoutOrDefault() != 5*time.Second || *e.Rate != 5 {
			t.Errorf("got %v and the rate %g", e.Cluster, *e.Rate)
		}
	}
}
