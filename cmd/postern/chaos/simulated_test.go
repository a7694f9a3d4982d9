package chaos

import "testing"

// The environment may name a cluster, as it does for the programs of an experiment.
func TestSimulationBesideCluster(t *testing.T) {
	s, c := simulated{Sim: true, Seeds: 1}, onCluster{Dir: "/lab"}
	t.Setenv("POSTERN_CLUSTER_DIR", "")
	if s.check(&c) == nil {
		t.Error("--sim takes --dir")
	}
	t.Setenv("POSTERN_CLUSTER_DIR", "/lab")
	if err := s.check(&c); err != nil {
		t.Error(err)
	}
}
