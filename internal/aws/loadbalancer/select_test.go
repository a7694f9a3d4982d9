package loadbalancer

import (
	"strings"
	"testing"
)

func TestSelect(t *testing.T) {
	two := RoutingThreshold(map[string]string{RoutingCount: "2", RoutingPercent: "off"})
	half := RoutingThreshold(map[string]string{RoutingCount: "1", RoutingPercent: "50"})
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
		{Node{Protocol: HTTP, CrossZone: true, Routing: two}, "a+ b-", "a+ b-"},
		{Node{Protocol: HTTP, CrossZone: true, Routing: two}, "a+ b+ b-", "a+ b+"},
		{Node{Protocol: HTTP, Routing: two}, "a+ a- b+ b+", "a+ a-"},
		{Node{Protocol: HTTP, Routing: half}, "a+ a- b- b-", "a+"},
		{Node{Protocol: HTTP, Routing: half}, "a+ a- a- b+ b+", "a+ a- a-"},
		{Node{Protocol: TCP, CrossZone: true, Routing: half, DNS: half}, "a+ a- a- b+", "a+ b+"},
		{Node{Protocol: TCP, CrossZone: true, Routing: two, DNS: two}, "a- b+", "a- b+"},
		{Node{Protocol: TCP, FollowsHealth: true, Routing: two, DNS: two}, "a+ a- b+ b+", "a+ a-"},
		{Node{Protocol: TCP, FollowsHealth: true, Routing: two, DNS: two}, "a- a- b+ b+", "a- a-"},
		{Node{Protocol: TCP, FollowsHealth: true, DNS: two}, "a+ a- b+ b+", "a+"},
		{Node{Protocol: TCP, DNS: two}, "a+ a- b+ b+", "b+ b+"},
		{Node{Protocol: TCP, DNS: DNSThreshold(map[string]string{DNSFailoverCount: "off"})}, "a- b+", "a-"},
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
