package loadbalancer

import (
	"fmt"
	"slices"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Destination is the load balancer that an integration calls through a VPC link. Exactly one field is set.
type Destination struct {
	// Addresses holds the addresses that a setting gives the balancer.
	Addresses []Address
	// Routes holds the routes to a simulated balancer.
	Routes []*edgev1.LinkRoute
}

// Resolve returns the destination of an integration. id and link are the integration's VPC link, and link is
// nil if it does not exist. target is the integration's integrationTarget. An address from the settings takes
// precedence over a simulated load balancer. The error names whatever is missing.
func (b *Balancers) Resolve(id string, link *edgev1.VpcLink, target string) (Destination, error) {
	arns := link.GetTargetArns()
	if link.GetV2() {
		if target == "" {
			return Destination{}, fmt.Errorf("the VPC link %s has version 2, so the integration needs an integrationTarget", id)
		}
		arns = []string{target}
	}
	var routes []*edgev1.LinkRoute
	for _, r := range link.GetRoutes() {
		if slices.Contains(arns, r.GetBalancerArn()) {
			routes = append(routes, r)
		}
	}
	if len(routes) > 0 && b.Find(arns[0]) == nil {
		return Destination{Routes: routes}, nil
	}
	addresses, err := b.Of(id, arns)
	if err != nil && link.GetVpcId() != "" {
		err = fmt.Errorf("the link is in %s, and the load balancer is not: %w", link.GetVpcId(), err)
	}
	return Destination{Addresses: addresses}, err
}

// Paths returns the paths to a port of a simulated load balancer.
func (d Destination) Paths(port uint16) []*edgev1.Path {
	var otherPorts []*edgev1.Path
	for _, r := range d.Routes {
		switch r.GetPort() {
		case uint32(port):
			return r.GetPaths()
		case 0:
			otherPorts = r.GetPaths()
		}
	}
	return otherPorts
}
