package compile

import (
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// vpcLink connects the integrations of an account in one region to load balancers.
type vpcLink struct{ *edgev1.VpcLink }

func compileVPCLink(m *edgev1.VpcLink) (*vpcLink, error) { return &vpcLink{m}, nil }

// Balancer returns the load balancer that an integration calls through a VPC link. target is the
// integration's integrationTarget. The error names whatever is missing.
func (t *Table) Balancer(account, region, link, target string) (loadbalancer.Destination, error) {
	var found *edgev1.VpcLink
	if l, ok := t.links.get(link); ok && l.GetAccount() == account && l.GetRegion() == region {
		found = l.VpcLink
	}
	return t.settings.Balancers.Resolve(link, found, target)
}
