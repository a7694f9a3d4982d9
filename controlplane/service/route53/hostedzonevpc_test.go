package route53

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestAssociateVPC(t *testing.T) {
	l := newZoneLab(t)
	l.Profile("aws")
	first, second := l.makeVPC(), l.makeVPC()
	id, public := l.makeZone("corp.example", first), l.makeZone("corp.example", "")
	vpcOf := func(id string) *route53v1.VPC { return &route53v1.VPC{VpcId: &id, VpcRegion: new(servicetest.Region)} }
	associate := func(zone, vpc string) (*route53v1.ChangeInfo, error) {
		answer, err := l.AssociateVPCWithHostedZone(l.Ctx(), &route53v1.AssociateVPCWithHostedZoneRequest{Id: zone, Vpc: vpcOf(vpc), Comment: new("why")})
		return answer.GetChangeInfo(), err
	}
	disassociate := func(zone, vpc string) error {
		_, err := l.DisassociateVPCFromHostedZone(l.Ctx(), &route53v1.DisassociateVPCFromHostedZoneRequest{Id: zone, Vpc: vpcOf(vpc)})
		return err
	}
	_, err := associate(public, first)
	servicetest.WantCode(t, err, "PublicZoneVPCAssociation")
	_, err = associate(id, first)
	servicetest.WantCode(t, err, "ConflictingDomainExists")
	_, err = associate(id, "vpc-0")
	servicetest.WantCode(t, err, "InvalidVPCId")
	servicetest.WantCode(t, disassociate(id, first), "LastVPCAssociation")
	servicetest.WantCode(t, disassociate(id, second), "VPCAssociationNotFound")
	info, err := associate(id, second)
	if servicetest.Must(t, info, err).GetStatus() != "PENDING" || info.GetComment() != "why" {
		t.Errorf("info %v", info)
	}
	// The resolvers of the VPC see the zone when the change is INSYNC.
	c := l.newest()
	zone := l.View().Get(global(service.Caller{Account: servicetest.Account}, statev1.Type_TYPE_HOSTED_ZONE, id)).GetHostedZone()
	if from := zone.GetVpcs()[1].GetFrom(); from != associationStart(c) || from <= c.GetAttempts()[0] || len(c.GetRecords()) != 0 {
		t.Errorf("from %d, change %v", from, c)
	}
	other := l.makeVPC()
	rival := l.makeZone("corp.example", other)
	_, err = associate(rival, second)
	servicetest.WantCode(t, err, "ConflictingDomainExists", fmt.Sprintf("The VPC %s in region %s has already been associated with the hosted zone %s with the same domain name.", second, servicetest.Region, id))
	nested := l.makeZone("inner.corp.example", second)
	byVPC, err := l.ListHostedZonesByVPC(l.Ctx(), &route53v1.ListHostedZonesByVPCRequest{Vpcid: &second, Vpcregion: new(servicetest.Region)})
	var found []string
	for _, z := range servicetest.Must(t, byVPC, err).GetHostedZoneSummaries() {
		found = append(found, z.GetHostedZoneId())
	}
	if want := slices.Sorted(slices.Values([]string{id, nested})); !slices.Equal(found, want) {
		t.Errorf("zones of the vpc: %v, want %v", found, want)
	}
	got, err := l.GetHostedZone(l.Ctx(), &route53v1.GetHostedZoneRequest{Id: id})
	if z := servicetest.Must(t, got, err); len(z.GetVpcs().GetValues()) != 2 || z.DelegationSet != nil || !z.GetHostedZone().GetConfig().GetPrivateZone() {
		t.Errorf("got %v", z)
	}
	if err := disassociate(id, second); err != nil {
		t.Fatal(err)
	}
	info, err = associate(rival, second)
	servicetest.Must(t, info, err)
}

// A private zone conflicts with the private names of an endpoint.
func TestPrivateZoneAgainstEndpoint(t *testing.T) {
	l := newZoneLab(t)
	vpc := l.makeVPC()
	if _, err := l.ModifyVpcAttribute(l.Ctx(), &ec2v1.ModifyVpcAttributeRequest{VpcId: &vpc, EnableDnsHostnames: &ec2v1.AttributeBooleanValue{Value: new(true)}}); err != nil {
		t.Fatal(err)
	}
	endpoint := func() error {
		_, err := l.CreateVpcEndpoint(l.Ctx(), &ec2v1.CreateVpcEndpointRequest{
			VpcEndpointType: new("Interface"), VpcId: &vpc, ServiceName: new("com.amazonaws.us-west-2.execute-api"), PrivateDnsEnabled: new(true),
		})
		return err
	}
	id := l.makeZone("execute-api.us-west-2.amazonaws.com", vpc)
	servicetest.WantCode(t, endpoint(), "InvalidParameter", "private-dns-enabled cannot be set because there is already a conflicting DNS domain for execute-api.us-west-2.amazonaws.com in the VPC "+vpc)
	if _, err := l.DeleteHostedZone(l.Ctx(), &route53v1.DeleteHostedZoneRequest{Id: id}); err != nil {
		t.Fatal(err)
	}
	if err := endpoint(); err != nil {
		t.Fatal(err)
	}
	_, err := l.CreateHostedZone(l.Ctx(), &route53v1.CreateHostedZoneRequest{
		Name: new("execute-api.us-west-2.amazonaws.com"), CallerReference: new("again"), Vpc: &route53v1.VPC{VpcId: &vpc, VpcRegion: new(servicetest.Region)},
	})
	servicetest.WantCode(t, err, "ConflictingDomainExists")
	l.makeZone("us-west-2.amazonaws.com", vpc)
}

// Only strict mode refuses a zone with the private DNS name of another service's endpoint.
func TestPrivateZoneAgainstOtherEndpoints(t *testing.T) {
	for service, prefix := range map[string]string{"sns": "sns", "ecr.api": "api.ecr", "kinesis-streams": "kinesis"} {
		l := newZoneLab(t)
		vpc := l.makeVPC()
		hostnames := &ec2v1.ModifyVpcAttributeRequest{VpcId: &vpc, EnableDnsHostnames: &ec2v1.AttributeBooleanValue{Value: new(true)}}
		_, err := l.ModifyVpcAttribute(l.Ctx(), hostnames)
		servicetest.Must(t, 0, err)
		endpoint := &ec2v1.CreateVpcEndpointRequest{
			VpcEndpointType: new("Interface"), VpcId: &vpc, ServiceName: new("com.amazonaws.us-west-2." + service), PrivateDnsEnabled: new(true),
		}
		name := prefix + ".us-west-2.amazonaws.com"
		id := l.makeZone(name, vpc)
		_, err = l.CreateVpcEndpoint(l.Ctx(), endpoint)
		servicetest.WantCode(t, err, "InvalidParameter")
		_, err = l.DeleteHostedZone(l.Ctx(), &route53v1.DeleteHostedZoneRequest{Id: id})
		servicetest.Must(t, 0, err)
		_, err = l.CreateVpcEndpoint(l.Ctx(), endpoint)
		servicetest.Must(t, 0, err)

		associate := &route53v1.AssociateVPCWithHostedZoneRequest{
			Id: l.makeZone(name, l.makeVPC()), Vpc: &route53v1.VPC{VpcId: &vpc, VpcRegion: new(servicetest.Region)},
		}
		settings := state.Key{Type: statev1.Type_TYPE_SETTINGS, ID: "settings"}
		l.Cluster.Put(t, state.NewRecord(settings, &statev1.Settings{Strict: true}))
		_, err = l.AssociateVPCWithHostedZone(l.Ctx(), associate)
		servicetest.WantCode(t, err, "ConflictingDomainExists")
		l.Cluster.Put(t, state.NewRecord(settings, &statev1.Settings{}))
		ctx, headers := servicetest.WithHeaders(l.Ctx())
		_, err = l.AssociateVPCWithHostedZone(ctx, associate)
		if warnings := headers.Get("x-postern-warning"); err != nil || !strings.Contains(fmt.Sprint(warnings), "has private DNS") {
			t.Errorf("%s: got %v and the warnings %q, want success and a warning", service, err, warnings)
		}
	}
}
