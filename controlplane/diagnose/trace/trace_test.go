package trace

import (
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// VPCs may have overlapping addresses. A client's routes determine which VPC an address refers to.
func TestExplainSharedAddress(t *testing.T) {
	l := newLab(t)
	// Repeat, because the IDs are random and either VPC may sort first.
	for range 4 {
		vpc := l.VPCWithDNS("10.1.0.0/16")
		l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
		answer := ok(l.alone().Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: "10.1.0.4"}))
		if path := answer.GetPaths()[0]; !path.GetReached() {
			t.Errorf("client of %s: %v", vpc, path)
		}
	}
}

// A function's processes use all of its subnets, so one blocked subnet stops some of its requests.
func TestExplainEverySubnetOfFunction(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	open := l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId()
	closed := l.Subnet(vpc, "10.1.1.0/24", "us-west-2b").GetSubnetId()
	endpoint := l.Endpoint(vpc, open).GetVpcEndpointId()
	// A new network ACL denies everything.
	acl := ok(l.CreateNetworkAcl(l.Ctx(), &ec2v1.CreateNetworkAclRequest{VpcId: &vpc})).GetNetworkAcl()
	for _, other := range ok(l.DescribeNetworkAcls(l.Ctx(), &ec2v1.DescribeNetworkAclsRequest{})).GetNetworkAcls() {
		for _, a := range other.GetAssociations() {
			if a.GetSubnetId() == closed {
				request := &ec2v1.ReplaceNetworkAclAssociationRequest{
					AssociationId: a.NetworkAclAssociationId,
					NetworkAclId:  acl.NetworkAclId,
				}
				ok(l.ReplaceNetworkAclAssociation(l.Ctx(), request))
			}
		}
	}
	key := state.Key{Type: statev1.Type_TYPE_FUNCTION, Account: servicetest.Account, Region: servicetest.Region, ID: "caller"}
	config := &lambdav1.VpcConfig{VpcId: &vpc, SubnetIds: []string{open, closed}}
	l.Cluster.Put(t, state.NewRecord(key, &statev1.Function{Configuration: &lambdav1.FunctionConfiguration{VpcConfig: config}}))
	for subnet, want := range map[string]adminv1.Verdict{
		"":     adminv1.Verdict_VERDICT_PARTIAL,
		open:   adminv1.Verdict_VERDICT_REACHED,
		closed: adminv1.Verdict_VERDICT_STOPPED,
	} {
		request := &adminv1.ExplainConnectionRequest{Client: "caller", Subnet: subnet, Target: endpoint}
		got := ok(l.resolvingTo("10.1.0.4").Explain(l.Ctx(), request))
		if got.GetVerdict() != want {
			t.Errorf("from the subnet %q: got %v (%s), want %v", subnet, got.GetVerdict(), got.GetSummary(), want)
		}
	}
}
