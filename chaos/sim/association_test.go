package sim

import (
	"math"
	"os"
	"testing"

	"github.com/posternhq/postern/chaos/experiment"
)

// The early client waits for the negative TTL, and the patient client for the slowest name server.
func TestAssociationDelay(t *testing.T) {
	text, err := os.ReadFile("../experiments/association-delay.yaml")
	if err != nil {
		t.Fatal(err)
	}
	e, problems := experiment.Options{Variables: map[string]any{"negative_ttl": "300s"}}.Parse(text)
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	r, err := Run(t.Context(), Config{Experiment: e, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	if r.Outcome.ExitCode != 0 {
		t.Fatal(r.Outcome.Sentence)
	}
	seconds := map[string]float64{}
	for _, probe := range r.Outcome.Probes {
		seconds[probe.Name] = *probe.Value / 1000
	}
	slowest := max(seconds["ns1"], seconds["ns2"], seconds["ns3"], seconds["ns4"])
	if slowest < 20 || slowest > 200 || math.Abs(seconds["patient client"]-slowest) > 1 || math.Abs(seconds["early client"]-300) > 2 {
		t.Errorf("got the delays %v", seconds)
	}
}
