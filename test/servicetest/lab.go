package servicetest

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Lab is an EC2 service with its own state and a wall clock that the test controls.
type Lab struct {
	*testing.T
	ec2v1.EC2Server
	Config  service.Config
	Cluster *Cluster
	Now     time.Time
}

// NewLab returns a Lab. It calls ec2 with the Lab's Config to create the service.
func NewLab(t *testing.T, ec2 func(service.Config) ec2v1.EC2Server) *Lab {
	t.Helper()
	l := &Lab{T: t, Cluster: NewCluster(), Now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	l.Config = service.Config{Cluster: l.Cluster, Now: func() time.Time { return l.Now }}.WithDefaults()
	l.EC2Server = ec2(l.Config)
	return l
}

// View returns a snapshot of the cluster's current state.
func (l *Lab) View() *state.View { return l.Cluster.Store.View() }

// Profile switches the DNS profile.
func (l *Lab) Profile(name string) {
	l.Helper()
	s := &statev1.Settings{DnsProfile: name, DnsSeed: 1}
	l.Cluster.Put(l.T, &statev1.Record{Key: state.SettingsKey().Proto(), Value: &statev1.Record_Settings{Settings: s}})
}

// Account and Region are those of a Lab's requests.
const (
	Account = "111111111111"
	Region  = "us-west-2"
)

// Ctx returns the context of a request.
func (l *Lab) Ctx() context.Context { return As(l.Context(), Account, Region) }

// Must returns answer and fails the test if err is not nil.
func Must[T any](t testing.TB, answer T, err error) T {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

// WantCode checks an error's code and, if given, its message.
func WantCode(t testing.TB, err error, code string, message ...string) {
	t.Helper()
	var e *apierr.Error
	switch {
	case !errors.As(err, &e):
		t.Fatalf("error %v, want %s", err, code)
	case e.Kind == apierr.KindDryRun && code == "DryRunOperation":
	case e.Code != code:
		t.Fatalf("%s: %s, want %s", e.Code, e.Message, code)
	case len(message) > 0 && e.Message != message[0]:
		t.Fatalf("message %q\nwant    %q", e.Message, message[0])
	}
}

// VPC creates a VPC.
func (l *Lab) VPC(cidr string) *ec2v1.Vpc {
	l.Helper()
	answer, err := l.CreateVpc(l.Ctx(), &ec2v1.CreateVpcRequest{CidrBlock: &cidr})
	return Must(l, answer, err).GetVpc()
}

// VPCWithDNS creates a VPC in which endpoints can have private DNS, and returns its id.
func (l *Lab) VPCWithDNS(cidr string) string {
	l.Helper()
	id := l.VPC(cidr).GetVpcId()
	_, err := l.ModifyVpcAttribute(l.Ctx(), &ec2v1.ModifyVpcAttributeRequest{
		VpcId: &id, EnableDnsHostnames: &ec2v1.AttributeBooleanValue{Value: new(true)},
	})
	Must(l, 0, err)
	return id
}

// Subnet creates a subnet.
func (l *Lab) Subnet(vpc, cidr, zone string) *ec2v1.Subnet {
	l.Helper()
	answer, err := l.CreateSubnet(l.Ctx(), &ec2v1.CreateSubnetRequest{VpcId: &vpc, CidrBlock: &cidr, AvailabilityZone: &zone})
	return Must(l, answer, err).GetSubnet()
}

// EndpointRequest returns a request for an endpoint with an interface in each subnet.
func EndpointRequest(vpc string, subnets ...string) *ec2v1.CreateVpcEndpointRequest {
	return &ec2v1.CreateVpcEndpointRequest{
		VpcId: &vpc, ServiceName: new("com.amazonaws." + Region + ".execute-api"), VpcEndpointType: new("Interface"), SubnetIds: subnets,
	}
}

// Endpoint creates an endpoint.
func (l *Lab) Endpoint(vpc string, subnets ...string) *ec2v1.VpcEndpoint {
	l.Helper()
	answer, err := l.CreateVpcEndpoint(l.Ctx(), EndpointRequest(vpc, subnets...))
	return Must(l, answer, err).GetVpcEndpoint()
}

// DeleteEndpoint deletes an endpoint.
func (l *Lab) DeleteEndpoint(id string) *ec2v1.DeleteVpcEndpointsResponse {
	l.Helper()
	answer, err := l.DeleteVpcEndpoints(l.Ctx(), &ec2v1.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{id}})
	return Must(l, answer, err)
}

// resolve returns the addresses that a name server currently serves for a name. They come from the name's newest change
// whose propagation time has passed.
func (l *Lab) resolve(name string, authority int) []string {
	l.Helper()
	v := l.View()
	now := propagation.ClockOf(v.Settings().GetDnsClock()).Now(l.Now)
	var newest uint64
	var shown []string
	for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
		at, ok := propagation.VisibleAt(r.GetDnsChange(), authority)
		if !ok || at.After(now) || r.GetCreateIndex() < newest {
			continue
		}
		for _, c := range r.GetDnsChange().GetRecords() {
			if c.GetName() == name {
				newest, shown = r.GetCreateIndex(), c.GetAfter().GetAddresses()
			}
		}
	}
	return shown
}

// WantResolve checks which addresses the first name server shows for a name now.
func (l *Lab) WantResolve(name string, want ...string) {
	l.Helper()
	if got := l.resolve(name, 0); !slices.Equal(got, want) {
		l.Errorf("%s resolves to %v, want %v", name, got, want)
	}
}
