package agreement

import (
	"slices"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

var peeringChanges = []*change{
	{
		name:    "spoke crosses peered gateways",
		subject: "gateway peering",
		apply:   detour{}.apply,
		affects: plainRequest().from("spoke").to("NLB"),
	},
	{
		name:    "peering attachment is down",
		subject: "gateway peering",
		apply:   detour{down: true}.apply,
		affects: plainRequest().from("spoke").to("endpoint alias"),
		stopsAt: hopkind.Outage,
	},
	{
		name:    "peering attachment is not associated",
		subject: "gateway peering",
		apply:   detour{disassociated: true}.apply,
		affects: plainRequest().from("spoke").to("private domain"),
		stopsAt: reach.KindGatewayBack,
	},
}

// detour routes the traffic between the spoke and the hub through FarGateway, which it peers with Gateway. Its fields
// apply to FarGateway's end of the peering attachment.
type detour struct{ down, disassociated bool }

func (d detour) apply(w *world) func() {
	peering := must(w.ec2.CreateTransitGatewayPeeringAttachment(w.ctx, &ec2v1.CreateTransitGatewayPeeringAttachmentRequest{
		TransitGatewayId:     new(w.id("FarGateway")),
		PeerTransitGatewayId: new(w.id("Gateway")),
		PeerAccountId:        &w.account,
		PeerRegion:           new(region),
	})).GetTransitGatewayPeeringAttachment()
	far := peering.TransitGatewayAttachmentId
	near := peering.AccepterTransitGatewayAttachmentId
	must(w.ec2.AcceptTransitGatewayPeeringAttachment(w.ctx, &ec2v1.AcceptTransitGatewayPeeringAttachmentRequest{
		TransitGatewayAttachmentId: near,
	}))
	// These prefixes are longer than those of the direct routes, and differ from those of blackholes.
	hub := w.Networks["Hub"] + ".0.0/18"
	spoke := w.Networks["Spoke"] + ".0.0/18"
	reverts := []func(){w.addStaticRoute("FarGateway", hub, far), w.addStaticRoute("Gateway", spoke, near)}
	table := new(w.id("SpokeTable"))
	must(w.ec2.CreateRoute(w.ctx, &ec2v1.CreateRouteRequest{
		RouteTableId:         table,
		DestinationCidrBlock: &hub,
		TransitGatewayId:     new(w.id("FarGateway")),
	}))
	if d.down {
		reverts = append(reverts, record(&adminv1.SetDnsFaultRequest{Outage: "attachment " + *far + " down"})(w.cluster))
	}
	if d.disassociated {
		must(w.ec2.DisassociateTransitGatewayRouteTable(w.ctx, &ec2v1.DisassociateTransitGatewayRouteTableRequest{
			TransitGatewayRouteTableId: w.gatewayTable("FarGateway"),
			TransitGatewayAttachmentId: far,
		}))
	}
	return func() {
		must(w.ec2.DeleteRoute(w.ctx, &ec2v1.DeleteRouteRequest{RouteTableId: table, DestinationCidrBlock: &hub}))
		for _, revert := range slices.Backward(reverts) {
			revert()
		}
		must(w.ec2.DeleteTransitGatewayPeeringAttachment(w.ctx, &ec2v1.DeleteTransitGatewayPeeringAttachmentRequest{
			TransitGatewayAttachmentId: far,
		}))
	}
}
