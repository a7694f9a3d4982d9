package route53

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/dnsprop/propagation"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestHostedZone(t *testing.T) {
	l := newZoneLab(t)
	l.Profile("aws")
	answer, err := l.CreateHostedZone(l.Ctx(), &route53v1.CreateHostedZoneRequest{
		Name: new("Example.COM"), CallerReference: new("ref"), HostedZoneConfig: &route53v1.HostedZoneConfig{Comment: new("mine")},
	})
	made := servicetest.Must(t, answer, err)
	id := bareID(made.GetHostedZone().GetId(), "hostedzone")
	if made.GetHostedZone().GetName() != "example.com." || len(id) != 21 || made.GetLocation() != "https://route53.amazonaws.com/2013-04-01/hostedzone/"+id ||
		!slices.Equal(made.GetDelegationSet().GetNameServers(), []string{"ns1.dns.postern.internal", "ns2.dns.postern.internal", "ns3.dns.postern.internal", "ns4.dns.postern.internal"}) || made.GetChangeInfo().GetStatus() != "PENDING" || made.GetHostedZone().GetResourceRecordSetCount() != 2 {
		t.Errorf("made %v", made)
	}
	c := l.newest()
	if z := c.GetZone(); "/change/"+c.GetId() != made.GetChangeInfo().GetId() || z.GetId() != id || z.GetName() != "example.com." || z.GetPrivate() || len(c.GetRecords()) != 2 || c.GetSubject() != id || c.GetAccount() != servicetest.Account {
		t.Errorf("change %v", c)
	}
	want := []string{
		"example.com. NS ns1.dns.postern.internal. ns2.dns.postern.internal. ns3.dns.postern.internal. ns4.dns.postern.internal.",
		"example.com. SOA ns1.dns.postern.internal. hostmaster.dns.postern.internal. 1 7200 900 1209600 86400",
	}
	if diff := cmp.Diff(want, l.sets(id)); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	got, err := l.GetHostedZone(l.Ctx(), &route53v1.GetHostedZoneRequest{Id: "/hostedzone/" + id})
	if z := servicetest.Must(t, got, err); z.Vpcs != nil || len(z.GetDelegationSet().GetNameServers()) != 4 || z.GetHostedZone().GetConfig().GetComment() != "mine" || z.GetHostedZone().GetCallerReference() != "ref" {
		t.Errorf("got %v", z)
	}
	commented, err := l.UpdateHostedZoneComment(l.Ctx(), &route53v1.UpdateHostedZoneCommentRequest{Id: id})
	if z := servicetest.Must(t, commented, err).GetHostedZone(); z.GetConfig().Comment != nil {
		t.Errorf("comment is left: %v", z)
	}
	l.Now = l.Now.Add(10 * time.Minute)
	status, err := l.GetChange(l.Ctx(), &route53v1.GetChangeRequest{Id: made.GetChangeInfo().GetId()})
	if servicetest.Must(t, status, err).GetChangeInfo().GetStatus() != "INSYNC" {
		t.Errorf("status %v", status)
	}

	// Another account does not see the zone, but its name is taken.
	other := servicetest.As(t.Context(), "222222222222", servicetest.Region)
	_, err = l.GetHostedZone(other, &route53v1.GetHostedZoneRequest{Id: id})
	servicetest.WantCode(t, err, "NoSuchHostedZone", "No hosted zone found with ID: "+id)
	_, err = l.CreateHostedZone(other, &route53v1.CreateHostedZoneRequest{Name: new("example.com"), CallerReference: new("ref")})
	servicetest.WantCode(t, err, "DelegationSetNotAvailable")
	_, err = l.CreateHostedZone(l.Ctx(), &route53v1.CreateHostedZoneRequest{Name: new("other.com"), CallerReference: new("ref")})
	servicetest.WantCode(t, err, "HostedZoneAlreadyExists", "A hosted zone has already been created with the specified caller reference.")
	l.makeZone("sub.example.com", "")

	l.mustChange(id, "CREATE www.example.com 60 A 192.0.2.1")
	_, err = l.DeleteHostedZone(l.Ctx(), &route53v1.DeleteHostedZoneRequest{Id: id})
	servicetest.WantCode(t, err, "HostedZoneNotEmpty")
	l.mustChange(id, "DELETE www.example.com 60 A 192.0.2.1")
	gone, err := l.DeleteHostedZone(l.Ctx(), &route53v1.DeleteHostedZoneRequest{Id: id})
	if servicetest.Must(t, gone, err).GetChangeInfo().GetStatus() != "PENDING" {
		t.Errorf("deleted: %v", gone)
	}
	for _, r := range l.newest().GetRecords() {
		if r.GetAfter() != nil || r.GetBefore() == nil {
			t.Errorf("record of a deleted zone: %v", r)
		}
	}
	_, err = l.GetHostedZone(l.Ctx(), &route53v1.GetHostedZoneRequest{Id: id})
	servicetest.WantCode(t, err, "NoSuchHostedZone")
	for range l.View().List(statev1.Type_TYPE_RRSET, servicetest.Account, "", id+" ") {
		t.Error("sets of a deleted zone are left")
	}
	// The name and the reference can be used again.
	again, err := l.CreateHostedZone(l.Ctx(), &route53v1.CreateHostedZoneRequest{Name: new("example.com"), CallerReference: new("ref")})
	servicetest.Must(t, again, err)
}

func TestCreateHostedZoneRefuses(t *testing.T) {
	l := newZoneLab(t)
	vpc := l.makeVPC()
	for _, c := range []struct {
		name string
		edit func(*route53v1.CreateHostedZoneRequest)
		code string
	}{
		{"no name", func(r *route53v1.CreateHostedZoneRequest) { r.Name = nil }, "InvalidInput"},
		{"a long name", func(r *route53v1.CreateHostedZoneRequest) { r.Name = new(strings.Repeat("a.", 513)) }, "InvalidInput"},
		{"the root", func(r *route53v1.CreateHostedZoneRequest) { r.Name = new(".") }, "InvalidDomainName"},
		{"a wildcard", func(r *route53v1.CreateHostedZoneRequest) { r.Name = new("*.example.com") }, "InvalidDomainName"},
		{"an empty label", func(r *route53v1.CreateHostedZoneRequest) { r.Name = new("a..com") }, "InvalidDomainName"},
		{"a reserved name", func(r *route53v1.CreateHostedZoneRequest) { r.Name = new("execute-api.us-west-2.amazonaws.com") }, "InvalidDomainName"},
		{"above one", func(r *route53v1.CreateHostedZoneRequest) { r.Name = new("com") }, "InvalidDomainName"},
		{"no reference", func(r *route53v1.CreateHostedZoneRequest) { r.CallerReference = new("") }, "InvalidInput"},
		{"a long comment", func(r *route53v1.CreateHostedZoneRequest) {
			r.HostedZoneConfig = &route53v1.HostedZoneConfig{Comment: new(strings.Repeat("x", 257))}
		}, "InvalidInput"},
		{"private without a vpc", func(r *route53v1.CreateHostedZoneRequest) {
			r.HostedZoneConfig = &route53v1.HostedZoneConfig{PrivateZone: new(true)}
		}, "InvalidInput"},
		{"no such vpc", func(r *route53v1.CreateHostedZoneRequest) {
			r.Vpc = &route53v1.VPC{VpcId: new("vpc-0"), VpcRegion: new(servicetest.Region)}
		}, "InvalidVPCId"},
		{"a vpc of another region", func(r *route53v1.CreateHostedZoneRequest) {
			r.Vpc = &route53v1.VPC{VpcId: &vpc, VpcRegion: new("eu-west-1")}
		}, "InvalidVPCId"},
	} {
		req := &route53v1.CreateHostedZoneRequest{Name: new("example.com"), CallerReference: new("ref")}
		c.edit(req)
		_, err := l.CreateHostedZone(l.Ctx(), req)
		t.Run(c.name, func(t *testing.T) { servicetest.WantCode(t, err, c.code) })
	}
	for i := range maxZones {
		l.makeZone(fmt.Sprintf("z%d.example", i), "")
	}
	_, err := l.CreateHostedZone(l.Ctx(), &route53v1.CreateHostedZoneRequest{Name: new("example.com"), CallerReference: new("ref")})
	servicetest.WantCode(t, err, "TooManyHostedZones")
}

// A repeated UPSERT or association resubmits a lost change.
func TestLostChangesOfZones(t *testing.T) {
	l := newZoneLab(t)
	vpc := l.makeVPC()
	fault := global(service.Caller{}, statev1.Type_TYPE_DNS_FAULT, "f").Proto()
	l.Cluster.Put(l.T, &statev1.Record{Key: fault, Value: &statev1.Record_DnsFault{DnsFault: &statev1.DnsFault{Id: "f", Kind: "dns-lost", Zone: "corp.example."}}})
	id := l.makeZone("corp.example", vpc)
	if _, ok := propagation.InSyncAt(l.newest()); ok {
		t.Fatal("the change is not lost")
	}
	if _, err := l.Cluster.Propose(t.Context(), &statev1.Txn{Deletes: []*statev1.Key{fault}}); err != nil {
		t.Fatal(err)
	}
	l.mustChange(id, "UPSERT corp.example 900 SOA ns1.dns.postern.internal. hostmaster.dns.postern.internal. 1 7200 900 1209600 86400")
	if r := l.newest().GetRecords(); len(r) != 1 || r[0].GetType() != "SOA" || len(r[0].GetAfter().GetValues()) != 1 {
		t.Errorf("records %v", r)
	}
	associate := func() error {
		_, err := l.AssociateVPCWithHostedZone(l.Ctx(), &route53v1.AssociateVPCWithHostedZoneRequest{Id: id, Vpc: &route53v1.VPC{VpcId: &vpc, VpcRegion: new(servicetest.Region)}})
		return err
	}
	if err := associate(); err != nil {
		t.Fatal(err)
	}
	zone := l.View().Get(global(service.Caller{Account: servicetest.Account}, statev1.Type_TYPE_HOSTED_ZONE, id)).GetHostedZone()
	if at, _ := propagation.InSyncAt(l.newest()); len(zone.GetVpcs()) != 1 || zone.GetVpcs()[0].GetFrom() != at.UnixNano() {
		t.Errorf("zone %v", zone)
	}
	servicetest.WantCode(t, associate(), "ConflictingDomainExists")
}
