package compile

import (
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// vpcLink connects the integrations of an account in one region to load balancers.
type vpcLink struct {
	account, region string
	targets         []string
}

func compileVPCLink(m *edgev1.VpcLink) (*vpcLink, error) {
	return &vpcLink{m.GetAccount(), m.GetRegion(), m.GetTargetArns()}, nil
}

// Balancer returns the addresses of a VPC link's load balancer. The error names whatever is missing.
func (t *Table) Balancer(account, region, link string) ([]loadbalancer.Address, error) {
	var targets []string
	if l, ok := t.links.get(link); ok && l.account == account && l.region == region {
		targets = l.targets
	}
	return t.settings.Balancers.Of(link, targets)
}
