package policyedge

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

func TestOnlyClearDifferencesAreNotNoise(t *testing.T) {
	g := &group{subjects: []*subject{{name: "reference"}, {name: "same"}, {name: "slow"}}}
	for _, rates := range [][]float64{
		{100, 104, 96, 102, 98, 100},
		{99, 103, 95, 101, 97, 99},
		{50, 52, 48, 51, 49, 50},
	} {
		g.series = append(g.series, series{perSecond: rates, cpuNS: rates})
	}
	results := g.results()
	if change := results[1].Changes[0]; !change.Noise {
		t.Errorf("overlapping runs: got %+v, want noise", change)
	}
	if change := results[2].Changes[0]; change.Noise || change.Percent.Center != -50 {
		t.Errorf("half the rate: got %+v, want -50%%", change)
	}
}

func TestUnexpectedDecisionEndsTheMeasurement(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	denying, err := newReference(false)
	if err != nil {
		t.Fatal(err)
	}
	subjects := []*subject{denying}
	sample, err := sampleCalls(subjects, []*policy.Query{{Resource: apiOf(subjects) + "prod/GET/pets"}})
	if err != nil {
		t.Fatal(err)
	}
	l, err := startLab(subjects, sample, private)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.close(); err != nil {
			t.Error(err)
		}
	})
	groups, err := l.prepare(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	groups[0].allowed = true
	err = l.measure(t.Context(), groups, Config{Rounds: 1, Progress: func(int, int) {}})
	if err == nil || !strings.Contains(err.Error(), "should be served, but the edge responded with 403") {
		t.Errorf("got %v, want an error about the denial", err)
	}
}
