package main

import (
	"testing"

	"github.com/posternhq/postern/dataplane/policy/workload"
)

// TestAllDecideAlike checks that all contenders make the same decisions, so that their speeds are comparable.
func TestAllDecideAlike(t *testing.T) {
	for _, name := range workload.Names() {
		if name == "W3-10000" && testing.Short() {
			continue // Compiling takes several seconds, and W3-1000 has the same shape.
		}
		t.Run(name, func(t *testing.T) {
			f, err := newField(name, makers)
			if err != nil {
				t.Fatal(err)
			}
			if d := f.disagreement(sampleOf(name)); d != "" {
				t.Errorf("the engines disagree: %v", d)
			}
		})
	}
}
