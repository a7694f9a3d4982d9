package loadbalancer

import (
	"cmp"
	"strconv"
	"strings"

	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// Node is the network interface of a load balancer at which a client has arrived, as it serves one target group.
type Node struct {
	Zone string
	// Protocol is the protocol of the target group.
	Protocol  string
	CrossZone bool
	// Zonal is set if the connections fail while the node's zone has no targets.
	Zonal bool
	// FollowsHealth is set if the client can learn from DNS that the node's zone has no healthy target.
	FollowsHealth bool
}

// Select returns the targets among which a node distributes its traffic. describe returns the zone of a target, which is
// empty if the target serves all zones, and the state of its health.
//
// Without cross-zone load balancing, a node uses only the targets in its own zone. As on AWS, they all take turns if none
// is healthy. But if another zone has a healthy target, the node of a network load balancer leaves the DNS name, and its
// connections fail. A client that cannot learn this from the simulated DNS, such as a VPC link, is passed to the zones
// that the name would list on AWS.
func Select[T any](node Node, targets []T, describe func(T) (zone, state string)) []T {
	var local, localHealthy, remoteHealthy []T
	allFailed := true
	for _, t := range targets {
		zone, state := describe(t)
		healthy := state == Healthy
		switch isLocal := node.CrossZone || zone == "" || zone == node.Zone; {
		case isLocal && healthy:
			localHealthy = append(localHealthy, t)
		case isLocal:
			local = append(local, t)
			allFailed = allFailed && state == Unhealthy
		case healthy:
			remoteHealthy = append(remoteHealthy, t)
		}
	}
	switch {
	case len(localHealthy) > 0:
		return localHealthy
	case IsHTTP(node.Protocol), len(local) == 0 && node.Zonal:
		return local
	case len(remoteHealthy) > 0 && len(local) > 0 && allFailed && node.FollowsHealth:
		return nil
	case len(remoteHealthy) > 0:
		return remoteHealthy
	case len(local) > 0:
		return local
	}
	return targets
}

// SourceZone returns the zone of the node that connects to a selected target in the given zone.
func (n Node) SourceZone(target string) string {
	if n.CrossZone || target == "" {
		return n.Zone
	}
	return target
}

// Status returns the HTTP status of a redirect or a fixed response.
func Status(action *elbv2v1.Action) int {
	code := cmp.Or(action.GetFixedResponseConfig().GetStatusCode(), "500")
	if action.GetType() == Redirect {
		code = strings.TrimPrefix(cmp.Or(action.GetRedirectConfig().GetStatusCode(), "302"), "HTTP_")
	}
	// The control plane has validated the code.
	status, _ := strconv.Atoi(code)
	return status
}
