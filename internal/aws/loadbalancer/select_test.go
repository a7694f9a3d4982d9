package loadbalancer

import (
	"strings"
	"testing"
)

func TestSelect(t *testing.T) {
	// A target is written as its zone, followed by + if it is healthy, or by - if it has failed its checks.
	for _, c := range []struct {
		node          Node
		targets, want string
	}{
		{Node{Protocol: HTTP, CrossZone: true}, "a b+", "b+"},
		{Node{Protocol: HTTP, CrossZone: true}, "a b", "a b"},
		{Node{Protocol: HTTP}, "a+ b+ +", "a+ +"},
		{Node{Protocol: HTTP}, "a b+", "a"},
		{Node{Protocol: HTTP}, "b+", ""},
		{Node{Protocol: TCP, Zonal: true}, "b+", ""},
		{Node{Protocol: TCP, Zonal: true}, "a b+", "b+"},
		{Node{Protocol: TCP, Zonal: true}, "a b", "a"},
		{Node{Protocol: TCP}, "b", "b"},
		{Node{Protocol: TCP}, "a- b+", "b+"},
		{Node{Protocol: TCP, FollowsHealth: true}, "a- b+", ""},
		{Node{Protocol: TCP, FollowsHealth: true}, "a- a b+", "b+"},
		{Node{Protocol: TCP, FollowsHealth: true}, "a- b-", "a-"},
		{Node{Protocol: TCP, FollowsHealth: true, CrossZone: true}, "a- b+", "b+"},
	} {
		c.node.Zone = "a"
		selected := Select(c.node, strings.Fields(c.targets), func(s string) (string, string) {
			return strings.TrimRight(s, "+-"), map[byte]string{'+': Healthy, '-': Unhealthy}[s[len(s)-1]]
		})
		if got := strings.Join(selected, " "); got != c.want {
			t.Errorf("%+v selects %q of %q, want %q", c.node, got, c.targets, c.want)
		}
	}
}
