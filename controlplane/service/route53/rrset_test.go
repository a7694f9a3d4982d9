package route53

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/dnsprop/zone"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestChangeResourceRecordSets(t *testing.T) {
	l := newZoneLab(t)
	id := l.makeZone("example.com", "")
	l.mustChange(id,
		"CREATE www.example.com 300 A 192.0.2.1|192.0.2.2", `CREATE Example.com. 60 TXT "a"|"b c"`, "CREATE *.example.com 60 CNAME www.example.com",
		"UPSERT a.b.example.com 60 MX 10 mail.example.com", "CREATE alias.example.com ALIAS A "+id+" www.example.com", "CREATE -x.example.com 0 AAAA ::1",
		"CREATE exec.example.com ALIAS A Z1YSA3EXCYUU9Z vpce-1-x.execute-api.us-west-2.vpce.amazonaws.com.",
		"CREATE api.example.com ALIAS AAAA /hostedzone/Z2OJLYMUO9EFXC abc.execute-api.us-west-2.amazonaws.com")
	first := l.sets(id)[2:]
	if diff := cmp.Diff([]string{
		`example.com. TXT "a" "b c"`, `\052.example.com. CNAME www.example.com`, "-x.example.com. AAAA ::1", "alias.example.com. A alias www.example.com.",
		"api.example.com. AAAA alias abc.execute-api.us-west-2.amazonaws.com.", "a.b.example.com. MX 10 mail.example.com",
		"exec.example.com. A alias vpce-1-x.execute-api.us-west-2.vpce.amazonaws.com.", "www.example.com. A 192.0.2.1 192.0.2.2",
	}, first); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	zone := l.View().Get(global(service.Caller{Account: servicetest.Account}, statev1.Type_TYPE_HOSTED_ZONE, id)).GetHostedZone()
	if zone.GetRrsets() != 10 {
		t.Errorf("%d sets are counted", zone.GetRrsets())
	}
	// Replace a set, and resubmit an unchanged one.
	l.mustChange(id, "UPSERT www.example.com 300 A 192.0.2.9", "UPSERT -x.example.com 0 AAAA ::1")
	records := slices.Clone(l.newest().GetRecords())
	slices.Reverse(records)
	if len(records) != 2 || records[1].GetAfter().GetValues()[0] != "::1" || records[0].GetName() != "www.example.com." || !slices.Equal(records[0].GetAfter().GetAddresses(), []string{"192.0.2.9"}) || len(records[0].GetBefore().GetAddresses()) != 2 {
		t.Errorf("records %v", records)
	}
	// Change the type in one batch.
	l.mustChange(id, "DELETE www.example.com 300 A 192.0.2.9", "DELETE alias.example.com ALIAS A "+id+" www.example.com", "CREATE www.example.com 60 CNAME a.b.example.com")
	if got := l.sets(id); !slices.Contains(got, "www.example.com. CNAME a.b.example.com") || slices.Contains(got, "www.example.com. A 192.0.2.9") {
		t.Errorf("sets %v", got)
	}
	// The order of values does not matter.
	l.mustChange(id, `DELETE example.com 60 TXT "b c"|"a"`)
}

func TestChangeResourceRecordSetsRefuses(t *testing.T) {
	l := newZoneLab(t)
	id := l.makeZone("example.com", "")
	l.mustChange(id, "CREATE www.example.com 300 A 192.0.2.1", "CREATE c.example.com 60 CNAME www.example.com")
	before := l.sets(id)
	index := l.View().Index()
	many := make([]string, 501)
	for i := range many {
		many[i] = fmt.Sprintf("UPSERT n%d.example.com 60 A 192.0.2.1", i)
	}
	long := make([]string, 9)
	for i := range long {
		long[i] = fmt.Sprintf("CREATE n%d.example.com 60 TXT ", i) + strings.TrimSpace(strings.Repeat(`"`+strings.Repeat("x", 255)+`" `, 15))
	}
	for _, c := range []struct {
		name  string
		lines []string
		says  string
	}{
		{"there already", []string{"CREATE www.example.com 300 A 192.0.2.1"}, "[Tried to create resource record set [name='www.example.com.', type='A'] but it already exists]"},
		{"not there", []string{"DELETE x.example.com 300 A 192.0.2.1"}, "[Tried to delete resource record set [name='x.example.com.', type='A'] but it was not found]"},
		{"other values", []string{"DELETE www.example.com 300 A 192.0.2.2"}, "[Tried to delete resource record set [name='www.example.com.', type='A'] but the values provided do not match the current values]"},
		{"another TTL", []string{"DELETE www.example.com 60 A 192.0.2.1"}, "do not match the current values"},
		{"two mistakes", []string{"DELETE x.example.com 1 A 1", `CREATE \052.other.com 1 A 192.0.2.1`}, `but it was not found, RRSet with DNS name \052.other.com. is not permitted in zone example.com.]`},
		{"a name that ends alike", []string{"CREATE anexample.com 1 A 192.0.2.1"}, "is not permitted in zone example.com."},
		{"a CNAME beside others", []string{"CREATE www.example.com 60 CNAME x.example.com"}, "[RRSet of type CNAME with DNS name www.example.com. is not permitted as it conflicts with other records with the same DNS name in zone example.com.]"},
		{"others beside a CNAME", []string{"CREATE c.example.com 60 A 192.0.2.1"}, "RRSet of type A with DNS name c.example.com. is not permitted as it conflicts"},
		{"a CNAME at the apex", []string{"CREATE example.com 60 CNAME x.example.com"}, "[RRSet of type CNAME with DNS name example.com. is not permitted at apex in zone example.com.]"},
		{"an SOA elsewhere", []string{"CREATE x.example.com 60 SOA a. b. 1 1 1 1 1"}, "RRSet of type SOA with DNS name x.example.com. is not permitted"},
		{"no SOA", []string{"DELETE example.com 900 SOA ns1.dns.postern.internal. hostmaster.dns.postern.internal. 1 7200 900 1209600 86400"}, "[A HostedZone must contain exactly one SOA record.]"},
		{"no NS", []string{"DELETE example.com 172800 NS ns1.dns.postern.internal.|ns2.dns.postern.internal.|ns3.dns.postern.internal.|ns4.dns.postern.internal."}, "at least one NS record"},
		{"no address", []string{"CREATE x.example.com 60 A example.com"}, "Invalid Resource Record: 'FATAL problem: value \"example.com\": not a valid IPv4 address'"},
		{"a text without marks", []string{"CREATE x.example.com 60 TXT plain"}, "quotation marks"},
		{"a name", []string{"CREATE x_\x01.example.com 60 A 192.0.2.1"}, "illegal character"},
		{"twice", []string{"UPSERT x.example.com 60 A 192.0.2.1", "UPSERT X.example.com 60 A 192.0.2.2"}, "[The request contains an invalid set of changes for a resource record set 'A x.example.com.']"},
		{"too many records", many, "[Number of records limit of 1000 exceeded.]"},
		{"too many characters", long, "[Number of characters limit of 32000 exceeded.]"},
		{"an alias to nothing", []string{"CREATE x.example.com ALIAS A " + id + " nothing.example.com"}, "type A in zone " + id + ", but that target was not found]"},
		{"an alias to another type", []string{"CREATE x.example.com ALIAS AAAA " + id + " www.example.com"}, "but that target was not found"},
		{"an alias out of its zone", []string{"CREATE x.example.com ALIAS A " + id + " www.other.com"}, "but the alias target name does not lie within the target zone"},
		{"an alias to no zone", []string{"CREATE x.example.com ALIAS A ZNONE www.example.com"}, "but the alias target name does not lie within the target zone"},
		{"an alias to another region's zone", []string{"CREATE x.example.com ALIAS A Z7HUB22UULQXV vpce-1-x.execute-api.us-west-2.vpce.amazonaws.com."}, "does not lie within"},
		{"an alias of a type that endpoints lack", []string{"CREATE x.example.com ALIAS TXT Z1YSA3EXCYUU9Z vpce-1-x.execute-api.us-west-2.vpce.amazonaws.com."}, "has addresses only"},
		{"one good, one bad", []string{"CREATE good.example.com 60 A 192.0.2.1", "CREATE www.example.com 60 A 192.0.2.1"}, "already exists"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := l.change(id, c.lines...)
			servicetest.WantCode(t, err, "InvalidChangeBatch")
			if !strings.Contains(err.Error(), c.says) {
				t.Errorf("%v, want %q", err, c.says)
			}
		})
	}
	for _, c := range []struct {
		name string
		edit func(*route53v1.Change)
		code string
	}{
		{"an action", func(c *route53v1.Change) { c.Action = new("REPLACE") }, "InvalidInput"},
		{"a type", func(c *route53v1.Change) { c.ResourceRecordSet.Type = new("HINFO") }, "InvalidInput"},
		{"no TTL", func(c *route53v1.Change) { c.ResourceRecordSet.Ttl = nil }, "InvalidInput"},
		{"no values", func(c *route53v1.Change) { c.ResourceRecordSet.ResourceRecords = nil }, "InvalidInput"},
		{"a TTL", func(c *route53v1.Change) { c.ResourceRecordSet.Ttl = new(int64(-1)) }, "InvalidInput"},
		{"alias and values", func(c *route53v1.Change) { c.ResourceRecordSet.AliasTarget = &route53v1.AliasTarget{} }, "InvalidInput"},
		{"half an alias", func(c *route53v1.Change) {
			c.ResourceRecordSet = &route53v1.ResourceRecordSet{Name: new("x.example.com"), Type: new("A"), AliasTarget: &route53v1.AliasTarget{HostedZoneId: &id}}
		}, "InvalidInput"},
		{"no set", func(c *route53v1.Change) { c.ResourceRecordSet = nil }, "InvalidInput"},
		{"weights", func(c *route53v1.Change) { c.ResourceRecordSet.Weight = new(int64(1)) }, "InvalidInput"},
	} {
		change := set("CREATE x.example.com 60 A 192.0.2.1")
		c.edit(change)
		_, err := l.ChangeResourceRecordSets(l.Ctx(), &route53v1.ChangeResourceRecordSetsRequest{Id: id, ChangeBatch: &route53v1.ChangeBatch{Changes: []*route53v1.Change{change}}})
		t.Run(c.name, func(t *testing.T) { servicetest.WantCode(t, err, c.code) })
	}
	_, err := l.change(id)
	servicetest.WantCode(t, err, "InvalidInput")
	_, err = l.change("ZNONE", "CREATE x.example.com 60 A 192.0.2.1")
	servicetest.WantCode(t, err, "NoSuchHostedZone")
	if diff := cmp.Diff(before, l.sets(id)); diff != "" || l.View().Index() != index {
		t.Errorf("what was refused left something (-want +got)\n%s", diff)
	}
}

// Concurrent writes to a zone, and concurrent creations of the same name, do not overwrite each other on
// any node.
func TestZoneWritersCollide(t *testing.T) {
	l := newZoneLab(t)
	id := l.makeZone("example.com", "")
	elsewhere := &zoneLab{Lab: l.Lab, Route53Server: New(service.Config{Cluster: l.Cluster, Now: l.Config.Now})}
	once := func(rival func()) {
		l.Cluster.Before = func() {
			l.Cluster.Before = nil
			rival()
		}
	}
	once(func() { elsewhere.mustChange(id, "CREATE a.example.com 60 A 192.0.2.1") })
	_, err := l.change(id, "CREATE a.example.com 60 CNAME b.example.com")
	servicetest.WantCode(t, err, "InvalidChangeBatch")
	once(func() {
		answer, err := elsewhere.CreateHostedZone(servicetest.As(context.Background(), "222222222222", servicetest.Region), &route53v1.CreateHostedZoneRequest{Name: new("rival.com"), CallerReference: new("r")})
		servicetest.Must(t, answer, err)
	})
	_, err = l.CreateHostedZone(l.Ctx(), &route53v1.CreateHostedZoneRequest{Name: new("rival.com"), CallerReference: new("r")})
	servicetest.WantCode(t, err, "DelegationSetNotAvailable")
}

// Values and names that the name servers could not use never reach them, and those that Route 53 accepts
// do.
func TestValuesAndNamesAsPeopleWriteThem(t *testing.T) {
	l := newZoneLab(t)
	id := l.makeZone("example.com", "")
	l.mustChange(id, "CREATE a.example.com 60 A  192.0.2.1 |192.0.2.2\t", "CREATE 0/25.example.com 60 PTR a.example.com", `CREATE wow!\100.example.com 60 TXT "x"`)
	if diff := cmp.Diff([]string{`0\05725.example.com. PTR a.example.com`, "a.example.com. A  192.0.2.1  192.0.2.2\t", `wow\041\100.example.com. TXT "x"`}, l.sets(id)[2:]); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	change, err := zone.NewChange(&dnsv1.Change{Change: l.newest(), Index: 1})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range change.Records {
		if r.Name == "a.example.com." && (len(r.RRset.Addresses) != 2 || r.RRset.Addresses[0].String() != "192.0.2.1") {
			t.Errorf("record = %+v, want 2 addresses, starting with 192.0.2.1", r)
		}
	}
	l.mustChange(id, `DELETE 0\05725.example.com 60 PTR a.example.com`)
}

// RFC 2317 delegates a part of a reverse zone through names that contain a slash.
func TestClasslessDelegation(t *testing.T) {
	l := newZoneLab(t)
	id := l.makeZone("2.0.192.in-addr.arpa", "")
	l.mustChange(id, "CREATE 1.2.0.192.in-addr.arpa 60 CNAME 1.0/25.2.0.192.in-addr.arpa")
	if got := l.sets(id); !slices.Contains(got, "1.2.0.192.in-addr.arpa. CNAME 1.0/25.2.0.192.in-addr.arpa") {
		t.Errorf("the record sets %q lack the CNAME record", got)
	}
	if _, err := zone.NewChange(&dnsv1.Change{Change: l.newest(), Index: 1}); err != nil {
		t.Errorf("the name servers refuse the change: %v", err)
	}
}
