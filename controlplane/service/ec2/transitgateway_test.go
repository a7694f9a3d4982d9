package ec2

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// succeeds fails the test if a call has returned an error.
func (l *lab) succeeds(_ any, err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

// spoke is a VPC that is attached to a transit gateway, with an interface in another subnet than the attachment's.
type spoke struct {
	vpc, attachment, attachmentSubnet, group string
	eni                                      *ec2v1.NetworkInterface
}

// spoke creates a VPC whose range begins with prefix. Its interface is in the given zone.
func (l *lab) spoke(gateway, prefix, zone string) spoke {
	l.Helper()
	s := spoke{vpc: l.VPC(prefix + ".0.0/16").GetVpcId()}
	s.attachmentSubnet = l.Subnet(s.vpc, prefix+".0.0/24", servicetest.Region+"a").GetSubnetId()
	s.group = l.group(s.vpc, "members")
	attached, err := l.CreateTransitGatewayVpcAttachment(l.Ctx(), &ec2v1.CreateTransitGatewayVpcAttachmentRequest{
		TransitGatewayId: &gateway, VpcId: &s.vpc, SubnetIds: []string{s.attachmentSubnet},
	})
	s.attachment = servicetest.Must(l, attached, err).GetTransitGatewayVpcAttachment().GetTransitGatewayAttachmentId()
	main := l.View().Find(statev1.Type_TYPE_VPC, "", s.vpc).GetVpc().GetMainRouteTableId()
	l.succeeds(l.CreateRoute(l.Ctx(), &ec2v1.CreateRouteRequest{
		RouteTableId: &main, DestinationCidrBlock: new("10.0.0.0/8"), TransitGatewayId: &gateway,
	}))
	made, err := l.CreateNetworkInterface(l.Ctx(), &ec2v1.CreateNetworkInterfaceRequest{
		SubnetId: l.Subnet(s.vpc, prefix+".1.0/24", servicetest.Region+zone).SubnetId, Groups: []string{s.group},
	})
	s.eni = servicetest.Must(l, made, err).GetNetworkInterface()
	return s
}

// stop returns the kind and the detail of the hop that stops a connection between two spokes, or "" if none does.
func (l *lab) stop(from, to spoke) string {
	owner := state.Key{Account: servicetest.Account, Region: servicetest.Region}.Proto()
	client, _ := reach.At(l.View(), owner, from.eni)
	server, _ := reach.At(l.View(), owner, to.eni)
	hops := reach.Path(l.View(), client, server, 443)
	if last := hops[len(hops)-1]; !last.Passes {
		return last.Kind + ": " + last.Detail
	}
	return ""
}

func TestPathThroughTransitGateway(t *testing.T) {
	type network struct {
		*lab
		gateway, table string
		client, hub    spoke
	}
	static := func(n *network, cidr, attachment string) {
		req := &ec2v1.CreateTransitGatewayRouteRequest{TransitGatewayRouteTableId: &n.table, DestinationCidrBlock: &cidr}
		req.TransitGatewayAttachmentId = &attachment
		req.Blackhole = new(attachment == "")
		n.succeeds(n.CreateTransitGatewayRoute(n.Ctx(), req))
	}
	closeSubnet := func(n *network, s spoke) {
		made, err := n.CreateNetworkAcl(n.Ctx(), &ec2v1.CreateNetworkAclRequest{VpcId: &s.vpc})
		n.succeeds(n.ReplaceNetworkAclAssociation(n.Ctx(), &ec2v1.ReplaceNetworkAclAssociationRequest{
			NetworkAclId:  servicetest.Must(n, made, err).GetNetworkAcl().NetworkAclId,
			AssociationId: new("aclassoc-" + strings.TrimPrefix(s.attachmentSubnet, "subnet-")),
		}))
	}
	for _, c := range []struct {
		name   string
		change func(*network)
		// kind is the kind of the hop that stops the connection, and detail is part of its explanation.
		kind, detail string
	}{
		{"defaults", func(*network) {}, "", ""},
		{"static before propagated", func(n *network) { static(n, "10.1.0.0/16", "") }, reach.KindGateway, "blackhole"},
		{"longest prefix", func(n *network) { static(n, "10.0.0.0/8", "") }, "", ""},
		{"blackhole on the way back", func(n *network) { static(n, "10.2.1.0/24", "") }, reach.KindGatewayBack, "blackhole"},
		{"route to another VPC", func(n *network) {
			static(n, "10.1.1.0/24", n.spoke(n.gateway, "10.3", "a").attachment)
		}, reach.KindGateway, "leads to"},
		{"no propagation", func(n *network) {
			n.succeeds(n.DisableTransitGatewayRouteTablePropagation(n.Ctx(), &ec2v1.DisableTransitGatewayRouteTablePropagationRequest{
				TransitGatewayRouteTableId: &n.table, TransitGatewayAttachmentId: &n.hub.attachment,
			}))
		}, reach.KindGateway, "does not propagate"},
		{"no association", func(n *network) {
			n.succeeds(n.DisassociateTransitGatewayRouteTable(n.Ctx(), &ec2v1.DisassociateTransitGatewayRouteTableRequest{
				TransitGatewayRouteTableId: &n.table, TransitGatewayAttachmentId: &n.hub.attachment,
			}))
		}, reach.KindGatewayBack, "not associated"},
		{"zone without attachment", func(n *network) { n.client = n.spoke(n.gateway, "10.3", "b") }, reach.KindGateway, "has no subnet in"},
		{"deleted attachment", func(n *network) {
			n.succeeds(n.DeleteTransitGatewayVpcAttachment(n.Ctx(), &ec2v1.DeleteTransitGatewayVpcAttachmentRequest{
				TransitGatewayAttachmentId: &n.client.attachment,
			}))
		}, reach.KindRoute, "is not attached"},
		{"ACL at the entry", func(n *network) { closeSubnet(n, n.client) }, reach.KindACL, "request enter the attachment's subnet"},
		{"ACL at the exit", func(n *network) { closeSubnet(n, n.hub) }, reach.KindACL, "request leave the attachment's subnet"},
		{"references to groups turned off", func(n *network) {
			n.succeeds(n.ModifyTransitGateway(n.Ctx(), &ec2v1.ModifyTransitGatewayRequest{
				TransitGatewayId: &n.gateway, Options: &ec2v1.ModifyTransitGatewayOptions{SecurityGroupReferencingSupport: new("disable")},
			}))
		}, reach.KindIngress, "no rule allows"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := &network{lab: newLab(t)}
			made, err := n.CreateTransitGateway(n.Ctx(), &ec2v1.CreateTransitGatewayRequest{
				Options: &ec2v1.TransitGatewayRequestOptions{SecurityGroupReferencingSupport: new("enable")},
			})
			n.gateway = servicetest.Must(t, made, err).GetTransitGateway().GetTransitGatewayId()
			n.table = made.GetTransitGateway().GetOptions().GetAssociationDefaultRouteTableId()
			n.hub = n.spoke(n.gateway, "10.1", "a")
			n.client = n.spoke(n.gateway, "10.2", "a")
			n.succeeds(n.AuthorizeSecurityGroupIngress(n.Ctx(), &ec2v1.AuthorizeSecurityGroupIngressRequest{
				GroupId: &n.hub.group,
				IpPermissions: []*ec2v1.IpPermission{{
					IpProtocol: new("-1"), UserIdGroupPairs: []*ec2v1.UserIdGroupPair{{GroupId: &n.client.group}},
				}},
			}))
			c.change(n)
			got := n.stop(n.client, n.hub)
			if kind, detail, _ := strings.Cut(got, ": "); kind != c.kind || !strings.Contains(detail, c.detail) {
				t.Errorf("stopped by %q, want %q with %q", got, c.kind, c.detail)
			}
		})
	}
}
