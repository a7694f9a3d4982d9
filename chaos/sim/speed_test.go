package sim_test

import (
	"testing"
	"time"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/sim"
)

// BenchmarkRun simulates a cluster of 3 nodes and 20 edges under random faults. A long run is as
// fast as a short one.
func BenchmarkRun(b *testing.B) {
	for _, length := range []time.Duration{time.Minute, 10 * time.Minute} {
		b.Run(length.String(), func(b *testing.B) {
			var simulated float64
			for seed := uint64(1); b.Loop(); seed++ {
				e, mistakes := experiment.Parse(chaos.Random{Lasts: length, FixedMembers: true}.Experiment(seed))
				if len(mistakes) > 0 {
					b.Fatalf("parsing found %v, want no error", mistakes[0])
				}
				result, err := sim.Run(b.Context(), sim.Config{Experiment: e, Seed: seed, Cluster: experiment.Cluster{Edges: 20}, Rate: 1})
				if err != nil {
					b.Fatal(err)
				}
				if result.Failed() {
					b.Errorf("seed %d: %v", seed, result.Outcome.Sentence)
				}
				simulated += result.Lasted.Seconds()
			}
			b.ReportMetric(simulated/b.Elapsed().Seconds(), "simulated-s/s")
		})
	}
}
