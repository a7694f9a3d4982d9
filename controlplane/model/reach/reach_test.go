package reach_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/internal/vpc/topology"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// lab contains two VPCs: offices has a client, and apis has an endpoint.
type lab struct {
	*servicetest.Lab
	offices, apis string
	// group is the endpoint's security group.
	group      string
	client     *ec2v1.NetworkInterface
	endpoint   *ec2v1.NetworkInterface
	connection string
	// detail is the detail of the last hop that path returned.
	detail string
}

func newLab(t *testing.T) *lab {
	t.Helper()
	l := &lab{Lab: servicetest.NewLab(t, ec2.New)}
	l.offices, l.apis = l.VPC("10.1.0.0/16").GetVpcId(), l.VPCWithDNS("10.2.0.0/16")
	l.Subnet(l.offices, "10.1.1.0/24", "us-west-2a")
	e := l.Endpoint(l.apis, l.Subnet(l.apis, "10.2.1.0/24", "us-west-2a").GetSubnetId())
	l.group = e.GetGroups()[0].GetGroupId()
	v := l.View()
	l.endpoint = v.Find(statev1.Type_TYPE_NETWORK_INTERFACE, "", l.apis+"/"+e.GetNetworkInterfaceIds()[0]).GetNetworkInterface()
	vpc := v.Find(statev1.Type_TYPE_VPC, "", l.offices).GetKey()
	eni, txn, err := ec2.ClientInterface(l.Config, v, service.Caller{Account: vpc.GetAccount(), Region: vpc.GetRegion()}, l.offices, "", nil)
	l.client = servicetest.Must(t, eni, err)
	l.Cluster.Apply(txn)
	return l
}

// path returns the hops of a connection, such as "route+ peering+ return route-".
func (l *lab) path() string {
	l.Helper()
	v := l.View()
	like := &statev1.Key{Account: servicetest.Account, Region: servicetest.Region}
	from, ok := reach.At(v, like, l.client)
	to, also := reach.At(v, like, l.endpoint)
	if !ok || !also {
		l.Fatal("an interface is in no VPC")
	}
	var hops []string
	for _, h := range reach.Path(v, from, to, 443) {
		sign := map[bool]string{true: "+", false: "-"}[h.Passes]
		if h.Ignored {
			sign = "?"
		}
		if h.Partial {
			sign = "~"
		}
		hops = append(hops, h.Kind+sign)
		l.detail = h.Detail
	}
	return strings.Join(hops, " ")
}

func (l *lab) want(step, path string, clients int) {
	l.Helper()
	if got := l.path(); got != path {
		l.Errorf("%s: %s, want %s", step, got, path)
	}
	v := l.View()
	to, _ := reach.At(v, v.Find(statev1.Type_TYPE_VPC, "", l.apis).GetKey(), l.endpoint)
	if got := reach.Topology(v).RemoteClients(to.End(v)); len(got) != clients {
		l.Errorf("%s: %d clients of the peered VPC have routes to the endpoint, want %d", step, len(got), clients)
	}
}

func (l *lab) route(vpc, to string) {
	l.Helper()
	table := l.View().Find(statev1.Type_TYPE_VPC, "", vpc).GetVpc().GetMainRouteTableId()
	_, err := l.CreateRoute(l.Ctx(), &ec2v1.CreateRouteRequest{RouteTableId: &table, DestinationCidrBlock: &to, VpcPeeringConnectionId: &l.connection})
	servicetest.Must(l, 0, err)
}

// The test omits each condition in turn, in the order of the hops.
func TestPathThroughPeering(t *testing.T) {
	l := newLab(t)
	l.want("nothing", "route-", 0)
	made, err := l.CreateVpcPeeringConnection(l.Ctx(), &ec2v1.CreateVpcPeeringConnectionRequest{VpcId: &l.offices, PeerVpcId: &l.apis})
	l.connection = servicetest.Must(t, made, err).GetVpcPeeringConnection().GetVpcPeeringConnectionId()
	l.route(l.offices, "10.2.1.0/24")
	l.want("not accepted", "route-", 0)
	_, err = l.AcceptVpcPeeringConnection(l.Ctx(), &ec2v1.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: &l.connection})
	servicetest.Must(t, 0, err)
	l.want("no way back", "route+ peering+ return route-", 0)
	l.route(l.apis, "10.1.0.0/16")
	l.want("no rule", "route+ peering+ return route+ network ACLs+ egress rules+ ingress rules-", 1)
	_, err = l.AuthorizeSecurityGroupIngress(l.Ctx(), &ec2v1.AuthorizeSecurityGroupIngressRequest{
		GroupId: &l.group, IpProtocol: new("tcp"), FromPort: new(int32(443)), ToPort: new(int32(443)), CidrIp: new("10.1.0.0/16"),
	})
	servicetest.Must(t, 0, err)
	l.want("all", "route+ peering+ return route+ network ACLs+ egress rules+ ingress rules+", 1)
	// The default ACL without its entry for outgoing packets denies them, which keeps the clients out.
	acls, err := l.DescribeNetworkAcls(l.Ctx(), &ec2v1.DescribeNetworkAclsRequest{Filters: []*ec2v1.Filter{{Name: new("vpc-id"), Values: []string{l.offices}}}})
	acl := servicetest.Must(t, acls, err).GetNetworkAcls()[0].NetworkAclId
	_, err = l.DeleteNetworkAclEntry(l.Ctx(), &ec2v1.DeleteNetworkAclEntryRequest{NetworkAclId: acl, RuleNumber: new(int32(100)), Egress: new(true)})
	servicetest.Must(t, 0, err)
	l.want("no outgoing packets", "route+ peering+ return route+ network ACLs-", 1)
	_, err = l.DeleteVpcPeeringConnection(l.Ctx(), &ec2v1.DeleteVpcPeeringConnectionRequest{VpcPeeringConnectionId: &l.connection})
	servicetest.Must(t, 0, err)
	l.want("deleted", "route-", 0)
}

// The longest prefix decides, whatever the order of the routes.
func TestLongestPrefix(t *testing.T) {
	l := newLab(t)
	made, err := l.CreateVpcPeeringConnection(l.Ctx(), &ec2v1.CreateVpcPeeringConnectionRequest{VpcId: &l.offices, PeerVpcId: &l.apis})
	l.connection = servicetest.Must(t, made, err).GetVpcPeeringConnection().GetVpcPeeringConnectionId()
	_, err = l.AcceptVpcPeeringConnection(l.Ctx(), &ec2v1.AcceptVpcPeeringConnectionRequest{VpcPeeringConnectionId: &l.connection})
	servicetest.Must(t, 0, err)
	l.route(l.apis, "10.1.0.0/16")
	l.route(l.offices, "10.0.0.0/8")
	l.want("the wide route", "route+ peering+ return route+ network ACLs+ egress rules+ ingress rules-", 1)
	gateway, err := l.CreateInternetGateway(l.Ctx(), &ec2v1.CreateInternetGatewayRequest{})
	id := servicetest.Must(t, gateway, err).GetInternetGateway().InternetGatewayId
	_, err = l.AttachInternetGateway(l.Ctx(), &ec2v1.AttachInternetGatewayRequest{InternetGatewayId: id, VpcId: &l.offices})
	servicetest.Must(t, 0, err)
	table := l.View().Find(statev1.Type_TYPE_VPC, "", l.offices).GetVpc().GetMainRouteTableId()
	_, err = l.CreateRoute(l.Ctx(), &ec2v1.CreateRouteRequest{RouteTableId: &table, DestinationCidrBlock: new("10.2.0.0/16"), GatewayId: id})
	servicetest.Must(t, 0, err)
	l.want("a narrow route elsewhere", "route-", 0)
}

// A network ACL can block a connection or its replies between subnets. It does not apply within a subnet.
func TestNetworkACLs(t *testing.T) {
	l := newLab(t)
	near, far := "10.2.1.0/24", l.Subnet(l.apis, "10.2.2.0/24", "us-west-2b").GetSubnetId()
	client := func(subnet string) {
		v := l.View()
		vpc := v.Find(statev1.Type_TYPE_VPC, "", l.apis).GetKey()
		eni, txn, err := ec2.ClientInterface(l.Config, v, service.Caller{Account: vpc.GetAccount(), Region: vpc.GetRegion()}, l.apis, subnet, nil)
		if l.client = servicetest.Must(t, eni, err); txn != nil {
			l.Cluster.Apply(txn)
		}
	}
	acl := l.View().Find(statev1.Type_TYPE_VPC, "", l.apis).GetVpc().DefaultNetworkAclId
	deny := func(number, from, to int32, egress bool, cidr string) func() {
		_, err := l.CreateNetworkAclEntry(l.Ctx(), &ec2v1.CreateNetworkAclEntryRequest{
			NetworkAclId: &acl, RuleNumber: &number, Protocol: new("6"), RuleAction: new("deny"), Egress: &egress, CidrBlock: &cidr,
			PortRange: &ec2v1.PortRange{From: &from, To: &to},
		})
		servicetest.Must(t, 0, err)
		return func() {
			_, err := l.DeleteNetworkAclEntry(l.Ctx(), &ec2v1.DeleteNetworkAclEntryRequest{NetworkAclId: &acl, RuleNumber: &number, Egress: &egress})
			servicetest.Must(t, 0, err)
		}
	}
	const passes, stops = "route+ network ACLs+ egress rules+ ingress rules+", "route+ network ACLs-"
	// want compares the hops with the ranges that servers and old edges get.
	want := func(step, path string) {
		t.Helper()
		if got := l.path(); got != path {
			t.Errorf("%s: %s, want %s", step, got, path)
		}
		v := l.View()
		source := netip.MustParseAddr(l.client.GetPrivateIpAddress())
		to := topology.Host(reach.VPCFacts(v, l.apis), netip.MustParseAddr(l.endpoint.GetPrivateIpAddress()))
		ranges := reach.Topology(v).AdmittedRanges(topology.LocalClients(to.VPC), to, 443)
		pass := slices.ContainsFunc(ranges, func(cidr string) bool { return netip.MustParsePrefix(cidr).Contains(source) })
		if pass == strings.ContainsAny(path, "-~") {
			t.Errorf("%s: the ranges contain the client: %t", step, pass)
		}
	}
	client(far)
	want("default ACL", passes)
	undo := deny(10, 443, 443, false, "10.2.2.0/24")
	want("request in", stops)
	if !strings.HasPrefix(l.detail, "rule 10 does not let the request enter (TCP 443, 10.2.2.") {
		t.Errorf("request in: %s", l.detail)
	}
	client("")
	want("own subnet", "route+ egress rules+ ingress rules+")
	client(far)
	undo()
	want("undone", passes)
	undo = deny(10, 50000, 50000, true, "10.2.2.0/24")
	want("a port of the answers", "route+ network ACLs~ egress rules+ ingress rules+")
	undo()
	undo = deny(10, 80, 80, false, "0.0.0.0/0")
	want("another port", passes)
	undo()
	undo = deny(10, 443, 443, true, near) // the client's own subnet does not let it out
	want("request out", stops)
	undo()
	deny(200, 443, 443, false, "0.0.0.0/0")
	want("a later entry", passes)
}
