package processes

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestElectionIsNoFailureOfOneNode(t *testing.T) {
	// Each character is one second, with a check that passes (+), fails (-) or has not ended (space).
	for name, c := range map[string]struct {
		node, other string
		want        bool
	}{
		"the node is cut off":                     {"+--", "+++", true},
		"all nodes wait for an election":          {"+---", "+---", false},
		"the other node finds the leader first":   {"+---", "+--+", false},
		"the node does not find the new leader":   {"+----", "+--++", true},
		"the other node has yet to miss a leader": {"+--", "++ ", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var node, other nodeHealth
			for i := range c.node {
				began := time.Now()
				time.Sleep(healthInterval / 2)
				node.record(began, c.node[i] == '+')
				if c.other[i] != ' ' {
					other.record(began, c.other[i] == '+')
				}
				time.Sleep(healthInterval / 2)
			}
			if got := node.failsDespite(other); got != c.want {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
		})
	}
}
