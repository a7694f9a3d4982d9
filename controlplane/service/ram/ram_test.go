package ram

import (
	"testing"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	ramv1 "github.com/posternhq/postern/proto/postern/ram/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestWhoSeesASharedGateway(t *testing.T) {
	const (
		member   = "222222222222"
		sibling  = "333333333333"
		outsider = "444444444444"
		stranger = "555555555555"
	)
	l := servicetest.NewLab(t, ec2.New)
	s := New(service.Config{Cluster: l.Cluster})
	l.Cluster.Put(t, state.NewRecord(state.SettingsKey(), &statev1.Settings{Organizations: map[string]string{
		servicetest.Account: "o-a1b2c3d4e5/r-ab12/",
		member:              "o-a1b2c3d4e5/r-ab12/ou-ab12-11111111/ou-ab12-22222222/",
		sibling:             "o-a1b2c3d4e5/r-ab12/ou-ab12-33333333/",
	}}))
	made, err := l.CreateTransitGateway(l.Ctx(), &ec2v1.CreateTransitGatewayRequest{})
	gateway := servicetest.Must(t, made, err).GetTransitGateway()
	sees := func(account string) bool {
		ctx := servicetest.As(t.Context(), account, servicetest.Region)
		found, err := l.DescribeTransitGateways(ctx, &ec2v1.DescribeTransitGatewaysRequest{})
		return len(servicetest.Must(t, found, err).GetTransitGateways()) == 1
	}
	request := &ramv1.CreateResourceShareRequest{
		Name:                    new("hub"),
		AllowExternalPrincipals: new(false),
		ResourceArns:            []string{gateway.GetTransitGatewayArn()},
		Principals:              []string{"arn:aws:organizations::123456789012:ou/o-a1b2c3d4e5/ou-ab12-11111111", outsider},
	}
	_, err = s.CreateResourceShare(l.Ctx(), request)
	servicetest.WantCode(t, err, "OperationNotPermittedException")
	request.AllowExternalPrincipals = nil
	_, err = s.CreateResourceShare(servicetest.As(t.Context(), member, servicetest.Region), request)
	servicetest.WantCode(t, err, "UnknownResourceException")
	created, err := s.CreateResourceShare(l.Ctx(), request)
	arn := servicetest.Must(t, created, err).GetResourceShare().ResourceShareArn
	if !sees(member) || sees(sibling) || sees(outsider) {
		t.Errorf("before the invitation is accepted: member %v, sibling %v, outsider %v", sees(member), sees(sibling), sees(outsider))
	}

	invited := servicetest.As(t.Context(), outsider, servicetest.Region)
	found, err := s.GetResourceShareInvitations(invited, &ramv1.GetResourceShareInvitationsRequest{})
	accept := &ramv1.AcceptResourceShareInvitationRequest{
		ResourceShareInvitationArn: servicetest.Must(t, found, err).GetResourceShareInvitations()[0].ResourceShareInvitationArn,
	}
	_, err = s.AcceptResourceShareInvitation(servicetest.As(t.Context(), stranger, servicetest.Region), accept)
	servicetest.WantCode(t, err, "ResourceShareInvitationArnNotFoundException")
	_, err = s.AcceptResourceShareInvitation(invited, accept)
	if err != nil || !sees(outsider) {
		t.Fatalf("the invited account does not see the gateway: %v", err)
	}

	_, err = s.DisassociateResourceShare(invited, &ramv1.DisassociateResourceShareRequest{
		ResourceShareArn: arn, Principals: request.Principals,
	})
	servicetest.WantCode(t, err, "OperationNotPermittedException")
	_, err = s.DisassociateResourceShare(invited, &ramv1.DisassociateResourceShareRequest{ResourceShareArn: arn, Principals: []string{
		outsider,
	}})
	if err != nil || sees(outsider) || !sees(member) {
		t.Errorf("after leaving: outsider %v, member %v, error %v", sees(outsider), sees(member), err)
	}
}
