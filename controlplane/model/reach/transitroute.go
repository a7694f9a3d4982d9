package reach

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the states of an attachment to a transit gateway.
const (
	AttachmentAvailable = "available"
	AttachmentPending   = "pendingAcceptance"
	AttachmentRejected  = "rejected"
	AttachmentDeleted   = "deleted"
)

// Ended reports whether an attachment was rejected or deleted. Its record remains, because clients wait for these states.
func Ended(a *ec2v1.TransitGatewayVpcAttachment) bool {
	return a.GetState() == AttachmentRejected || a.GetState() == AttachmentDeleted
}

// Enable is the value of an option of a gateway or an attachment that is turned on.
const Enable = "enable"

// Gateway is a transit gateway in one View, with access to its attachments and route tables.
type Gateway struct {
	View *state.View
	// Record is nil if the gateway does not exist.
	Record *statev1.Record
}

// FindGateway looks up a transit gateway of any account.
func FindGateway(v *state.View, region, id string) Gateway {
	return Gateway{View: v, Record: v.Find(statev1.Type_TYPE_TRANSIT_GATEWAY, region, id)}
}

// ChildKey returns the key of an attachment or a route table in the account of the gateway's owner.
func (g Gateway) ChildKey(t statev1.Type, id string) state.Key {
	k := g.Record.GetKey()
	return state.Key{Type: t, Account: k.GetAccount(), Region: k.GetRegion(), ID: k.GetId() + "/" + id}
}

func (g Gateway) children(t statev1.Type) []*statev1.Record {
	k := g.ChildKey(t, "")
	return slices.Collect(g.View.List(t, k.Account, k.Region, k.ID))
}

// Attachment returns an attachment of the gateway, or nil if there is none or it has ended.
func (g Gateway) Attachment(id string) *ec2v1.TransitGatewayVpcAttachment {
	a := g.View.Get(g.ChildKey(statev1.Type_TYPE_TRANSIT_GATEWAY_ATTACHMENT, id)).GetTransitGatewayAttachment()
	if Ended(a) {
		return nil
	}
	return a
}

// Attachments returns the gateway's attachments, except those that have ended.
func (g Gateway) Attachments() []*ec2v1.TransitGatewayVpcAttachment {
	var all []*ec2v1.TransitGatewayVpcAttachment
	for _, r := range g.children(statev1.Type_TYPE_TRANSIT_GATEWAY_ATTACHMENT) {
		if a := r.GetTransitGatewayAttachment(); !Ended(a) {
			all = append(all, a)
		}
	}
	return all
}

// AttachmentOf returns the attachment of a VPC, or nil if the VPC has none that is available or pending.
func (g Gateway) AttachmentOf(vpc string) *ec2v1.TransitGatewayVpcAttachment {
	for _, a := range g.Attachments() {
		if a.GetVpcId() == vpc {
			return a
		}
	}
	return nil
}

// Tables returns the gateway's route tables.
func (g Gateway) Tables() []*statev1.TransitGatewayRouteTable {
	var all []*statev1.TransitGatewayRouteTable
	for _, r := range g.children(statev1.Type_TYPE_TRANSIT_GATEWAY_ROUTE_TABLE) {
		all = append(all, r.GetTransitGatewayRouteTable())
	}
	return all
}

// TableOf returns the route table that an attachment is associated with, or nil if there is none.
func (g Gateway) TableOf(attachment string) *statev1.TransitGatewayRouteTable {
	for _, t := range g.Tables() {
		if slices.Contains(t.GetAssociations(), attachment) {
			return t
		}
	}
	return nil
}

// vpcOf returns the record of an attachment's VPC.
func (g Gateway) vpcOf(a *ec2v1.TransitGatewayVpcAttachment) *statev1.Record {
	return g.View.Get(state.Key{
		Type:    statev1.Type_TYPE_VPC,
		Account: a.GetVpcOwnerId(),
		Region:  g.Record.GetKey().GetRegion(),
		ID:      a.GetVpcId(),
	})
}

// Routes returns the effective routes of a table, sorted by destination. There is one route for each
// destination: a static route hides a propagated one, and of two VPCs with the same range, the one that
// was propagated first wins. A static route whose attachment was deleted is a blackhole.
func (g Gateway) Routes(t *statev1.TransitGatewayRouteTable) []*ec2v1.TransitGatewayRoute {
	var all []*ec2v1.TransitGatewayRoute
	seen := map[string]bool{}
	add := func(cidr, kind string, a *ec2v1.TransitGatewayRouteAttachment) {
		if !seen[cidr] {
			seen[cidr] = true
			all = append(all, TransitRoute(cidr, kind, a))
		}
	}
	for _, r := range t.GetRoutes() {
		add(r.GetCidr(), "static", g.Target(r.GetAttachmentId()))
	}
	for _, id := range t.GetPropagations() {
		a := g.Attachment(id)
		for _, cidr := range Ranges(g.vpcOf(a).GetVpc().GetVpc()) {
			add(cidr.String(), "propagated", g.Target(id))
		}
	}
	slices.SortFunc(all, func(a, b *ec2v1.TransitGatewayRoute) int {
		return strings.Compare(a.GetDestinationCidrBlock(), b.GetDestinationCidrBlock())
	})
	return all
}

// TransitRoute returns a route of a gateway as EC2 describes it. kind is "static" or "propagated". The route
// is a blackhole if the attachment is nil.
func TransitRoute(cidr, kind string, a *ec2v1.TransitGatewayRouteAttachment) *ec2v1.TransitGatewayRoute {
	route := &ec2v1.TransitGatewayRoute{DestinationCidrBlock: &cidr, Type: &kind, State: new(blackhole)}
	if a != nil {
		route.State = new(active)
		route.TransitGatewayAttachments = []*ec2v1.TransitGatewayRouteAttachment{a}
	}
	return route
}

// LongestMatch returns the route with the longest prefix that covers a range, or nil if there is none.
func LongestMatch(routes []*ec2v1.TransitGatewayRoute, to netip.Prefix) *ec2v1.TransitGatewayRoute {
	var best *ec2v1.TransitGatewayRoute
	longest := -1
	for _, r := range routes {
		p, err := netip.ParsePrefix(r.GetDestinationCidrBlock())
		if err == nil && p.Bits() > longest && p.Bits() <= to.Bits() && p.Contains(to.Addr()) {
			best = r
			longest = p.Bits()
		}
	}
	return best
}
