package loadbalancer

import (
	"cmp"
	"slices"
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
	// Routing and DNS are the thresholds of the target group.
	Routing, DNS Threshold
}

// NewNode returns the node in a zone, as it serves a target group with the given protocol and attributes.
func NewNode(zone, protocol string, balancer, group map[string]string) Node {
	return Node{
		Zone:      zone,
		Protocol:  protocol,
		CrossZone: CrossesZones(balancer, group),
		Routing:   RoutingThreshold(group),
		DNS:       DNSThreshold(group),
	}
}

// standing is the zone and the state of a target.
type standing struct{ zone, state string }

// pool counts the targets that the node in one zone can use.
type pool struct {
	zone                   string
	crossZone              bool
	total, healthy, failed int
}

func (n Node) poolIn(zone string, targets []standing) pool {
	p := pool{zone: zone, crossZone: n.CrossZone}
	for _, t := range targets {
		if !p.contains(t) {
			continue
		}
		p.total++
		if t.state == Healthy {
			p.healthy++
		} else if HasFailed(t.state) {
			p.failed++
		}
	}
	return p
}

func (p pool) contains(t standing) bool { return p.crossZone || t.zone == "" || t.zone == p.zone }

// routes reports whether the node with a pool sends traffic to a target.
func (n Node) routes(p pool, t standing) bool {
	return p.contains(t) && (t.state == Healthy || p.healthy == 0 || n.Routing.IsBreached(p.healthy, p.total))
}

// isListed reports whether the load balancer's name lists the node with a pool.
func (n Node) isListed(p pool) bool { return p.total > 0 && !n.DNS.IsBreached(p.healthy, p.total) }

// listedPools returns the pools of the nodes that the load balancer's name lists.
func (n Node) listedPools(targets []standing) []pool {
	var listed []pool
	seen := map[string]bool{"": true}
	for _, t := range targets {
		if seen[t.zone] {
			continue
		}
		seen[t.zone] = true
		if p := n.poolIn(t.zone, targets); n.isListed(p) {
			listed = append(listed, p)
		}
	}
	return listed
}

// servingPools returns the pools that serve a client who has come to the node.
func (n Node) servingPools(targets []standing) []pool {
	own := n.poolIn(n.Zone, targets)
	if IsHTTP(n.Protocol) || n.isListed(own) || own.total == 0 && n.Zonal {
		return []pool{own}
	}
	listed := n.listedPools(targets)
	switch {
	case len(listed) == 0 && own.total == 0:
		return []pool{Node{CrossZone: true}.poolIn("", targets)}
	case len(listed) == 0:
		return []pool{own}
	case !n.FollowsHealth || own.total == 0 || own.healthy == 0 && own.failed < own.total:
		return listed
	case own.healthy == 0 && n.Routing == Threshold{}:
		return nil
	}
	return []pool{own}
}

// Select returns the targets among which a node distributes its traffic. describe returns the zone of a target, which is
// empty if the target serves all zones, and the state of its health.
//
// Without cross-zone load balancing, a node uses only the targets in its own zone. As on AWS, they all take turns if fewer
// are healthy than the routing threshold demands. The node of a network load balancer leaves the DNS name if its zone is
// below the DNS threshold and another zone is not. Without a healthy target or a raised routing threshold, its connections
// then fail. A client that cannot learn this from the simulated DNS, such as a VPC link, is passed to the zones that the
// name would list on AWS.
func Select[T any](node Node, targets []T, describe func(T) (zone, state string)) []T {
	standings := make([]standing, len(targets))
	for i, t := range targets {
		standings[i].zone, standings[i].state = describe(t)
	}
	pools := node.servingPools(standings)
	var selected []T
	for i, t := range standings {
		if slices.ContainsFunc(pools, func(p pool) bool { return node.routes(p, t) }) {
			selected = append(selected, targets[i])
		}
	}
	return selected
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
