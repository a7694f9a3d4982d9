package admin

import (
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// VPCs may have overlapping addresses. A client's routes determine which VPC an address refers to.
func TestExplainSharedAddress(t *testing.T) {
	l := newLab(t)
	// Repeat, because the IDs are random and either VPC may sort first.
	for range 4 {
		vpc := l.VPCWithDNS("10.1.0.0/16")
		l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
		answer := ok(l.ExplainConnection(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: "10.1.0.4"}))
		if path := answer.GetPaths()[0]; !path.GetReached() {
			t.Errorf("client of %s: %v", vpc, path)
		}
	}
}
