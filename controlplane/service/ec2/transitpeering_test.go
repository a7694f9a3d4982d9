package ec2

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/outage"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// site is a transit gateway with the context of its owner.
type site struct {
	ctx                             context.Context
	account, region, gateway, table string
}

func (l *lab) site(account, region string) site {
	s := site{ctx: servicetest.As(l.Context(), account, region), account: account, region: region}
	made, err := l.CreateTransitGateway(s.ctx, &ec2v1.CreateTransitGatewayRequest{})
	s.gateway = servicetest.Must(l, made, err).GetTransitGateway().GetTransitGatewayId()
	s.table = made.GetTransitGateway().GetOptions().GetAssociationDefaultRouteTableId()
	return s
}

func (l *lab) requestPeering(from, to site) (string, error) {
	made, err := l.CreateTransitGatewayPeeringAttachment(from.ctx, &ec2v1.CreateTransitGatewayPeeringAttachmentRequest{
		TransitGatewayId: &from.gateway, PeerTransitGatewayId: &to.gateway, PeerAccountId: &to.account, PeerRegion: &to.region,
	})
	return made.GetTransitGatewayPeeringAttachment().GetTransitGatewayAttachmentId(), err
}

func (l *lab) acceptPeering(s site, id string) (any, error) {
	return l.AcceptTransitGatewayPeeringAttachment(s.ctx, &ec2v1.AcceptTransitGatewayPeeringAttachmentRequest{
		TransitGatewayAttachmentId: &id,
	})
}

func (l *lab) routeTo(s site, cidr, attachment string) (any, error) {
	return l.ReplaceTransitGatewayRoute(s.ctx, &ec2v1.ReplaceTransitGatewayRouteRequest{
		TransitGatewayRouteTableId: &s.table, DestinationCidrBlock: &cidr, TransitGatewayAttachmentId: &attachment,
	})
}

func TestTransitPeeringRefusals(t *testing.T) {
	l := newLab(t)
	here := l.site(servicetest.Account, servicetest.Region)
	there := l.site("444455556666", "eu-west-1")
	id, err := l.requestPeering(here, there)
	l.succeeds(id, err)
	_, err = l.requestPeering(there, here)
	servicetest.WantCode(t, err, "DuplicateTransitGatewayAttachment")
	_, err = l.requestPeering(here, site{gateway: there.gateway, account: here.account, region: there.region})
	servicetest.WantCode(t, err, "InvalidTransitGatewayID.NotFound")
	_, err = l.routeTo(here, "10.0.0.0/8", id)
	servicetest.WantCode(t, err, "IncorrectState")
	_, err = l.acceptPeering(here, id)
	servicetest.WantCode(t, err, "InvalidParameterValue")
	_, err = l.acceptPeering(l.site(here.account, there.region), id)
	servicetest.WantCode(t, err, "InvalidTransitGatewayAttachmentID.NotFound")
	l.succeeds(l.acceptPeering(there, id))
	_, err = l.EnableTransitGatewayRouteTablePropagation(here.ctx, &ec2v1.EnableTransitGatewayRouteTablePropagationRequest{
		TransitGatewayRouteTableId: &here.table, TransitGatewayAttachmentId: &id,
	})
	servicetest.WantCode(t, err, "InvalidParameterValue")
	_, err = l.DeleteTransitGatewayVpcAttachment(here.ctx, &ec2v1.DeleteTransitGatewayVpcAttachmentRequest{TransitGatewayAttachmentId: &id})
	servicetest.WantCode(t, err, "InvalidTransitGatewayAttachmentID.NotFound")
	_, err = l.DeleteTransitGateway(there.ctx, &ec2v1.DeleteTransitGatewayRequest{TransitGatewayId: &there.gateway})
	servicetest.WantCode(t, err, "IncorrectState")
}

// The client's and the server's gateways are joined through a gateway in another account and region.
func TestPathThroughPeeredGateways(t *testing.T) {
	l := newLab(t)
	first := l.site(servicetest.Account, servicetest.Region)
	middle := l.site("444455556666", "eu-west-1")
	last := l.site(servicetest.Account, servicetest.Region)
	client := l.spoke(first.gateway, "10.1", "a")
	server := l.spoke(last.gateway, "10.2", "a")
	wantStop := func(when, want string) {
		t.Helper()
		if got := l.stop(client, server); !strings.Contains(got, want) {
			t.Errorf("%s: stopped by %q, want %q", when, got, want)
		}
	}
	in, err := l.requestPeering(first, middle)
	l.succeeds(in, err)
	out, err := l.requestPeering(middle, last)
	l.succeeds(out, err)
	l.succeeds(l.acceptPeering(middle, in))
	l.succeeds(l.routeTo(first, "10.2.0.0/16", in))
	wantStop("pending peering", out+" has not been accepted")
	l.succeeds(l.acceptPeering(last, out))
	wantStop("no static route", "add a static route to "+out)
	l.succeeds(l.routeTo(middle, "10.2.0.0/16", in))
	wantStop("route back to the sender", "form a loop")
	l.succeeds(l.routeTo(middle, "10.2.0.0/16", out))
	wantStop("no return route", reach.KindGatewayBack)
	l.succeeds(l.routeTo(last, "10.1.0.0/16", out))
	l.succeeds(l.routeTo(middle, "10.1.0.0/16", in))
	wantStop("all routes, and a closed security group", reach.KindIngress)

	owner := state.Key{Account: servicetest.Account, Region: servicetest.Region}.Proto()
	from, _ := reach.At(l.View(), owner, client.eni)
	to, _ := reach.At(l.View(), owner, server.eni)
	n := reach.Topology(l.View())
	for _, o := range []*outagev1.Outage{{Link: client.attachment}, {Link: in}, {Link: out}, {Link: server.attachment}, {Region: middle.region}} {
		n.Outages = outage.List{o}
		if got := n.OutagesBetween(from.End(l.View()), to.End(l.View())); len(got) == 0 {
			t.Errorf("outages of the connection: got none, want %v", o)
		}
	}
	if got := n.Neighbours(n.VPC(client.vpc)); !slices.Equal(got, []string{server.vpc}) {
		t.Errorf("neighbours of the client: got %v, want %s", got, server.vpc)
	}

	l.succeeds(l.DeleteTransitGatewayPeeringAttachment(last.ctx, &ec2v1.DeleteTransitGatewayPeeringAttachmentRequest{
		TransitGatewayAttachmentId: &out,
	}))
	wantStop("deleted peering", "blackhole")
}
