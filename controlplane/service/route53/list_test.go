package route53

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestListsOfRoute53(t *testing.T) {
	l := newZoneLab(t)
	var ids []string
	for _, name := range []string{"b.example", "a.example", "z.a.example", "example"} {
		ids = append(ids, l.makeZone(name, ""))
	}
	private := l.makeZone("a.example", l.makeVPC())
	var byID, byName []string
	for marker := (*string)(nil); ; {
		answer, err := l.ListHostedZones(l.Ctx(), &route53v1.ListHostedZonesRequest{Marker: marker, Maxitems: new("2")})
		for _, z := range servicetest.Must(t, answer, err).GetHostedZones() {
			byID = append(byID, bareID(z.GetId(), "hostedzone"))
		}
		if marker = answer.NextMarker; !answer.GetIsTruncated() {
			break
		}
	}
	if want := slices.Sorted(slices.Values(append(ids, private))); !slices.Equal(byID, want) {
		t.Errorf("by id: %v, want %v", byID, want)
	}
	req := &route53v1.ListHostedZonesByNameRequest{Maxitems: new("1")}
	for {
		answer, err := l.ListHostedZonesByName(l.Ctx(), req)
		byName = append(byName, servicetest.Must(t, answer, err).GetHostedZones()[0].GetName())
		if !answer.GetIsTruncated() {
			break
		}
		req.Dnsname, req.Hostedzoneid = answer.NextDnsName, answer.NextHostedZoneId
	}
	if diff := cmp.Diff([]string{"example.", "a.example.", "a.example.", "z.a.example.", "b.example."}, byName); diff != "" {
		t.Errorf("by name (-want +got)\n%s", diff)
	}
	only, err := l.ListHostedZones(l.Ctx(), &route53v1.ListHostedZonesRequest{Hostedzonetype: new("PrivateHostedZone")})
	if all := servicetest.Must(t, only, err).GetHostedZones(); len(all) != 1 || all[0].GetId() != "/hostedzone/"+private {
		t.Errorf("private: %v", all)
	}
	count, err := l.GetHostedZoneCount(l.Ctx(), &route53v1.GetHostedZoneCountRequest{})
	if servicetest.Must(t, count, err).GetHostedZoneCount() != 5 {
		t.Errorf("count %v", count)
	}
	l.mustChange(ids[3], "CREATE c.example 1 A 192.0.2.1", "CREATE a.c.example 1 A 192.0.2.1", `CREATE c.example 1 TXT "x"`)
	var sets []string
	page := &route53v1.ListResourceRecordSetsRequest{Id: ids[3], Maxitems: new("2")}
	for {
		answer, err := l.ListResourceRecordSets(l.Ctx(), page)
		for _, s := range servicetest.Must(t, answer, err).GetResourceRecordSets() {
			sets = append(sets, s.GetName()+" "+s.GetType())
		}
		if !answer.GetIsTruncated() {
			break
		}
		page.Name, page.Type = answer.NextRecordName, answer.NextRecordType
	}
	if diff := cmp.Diff([]string{"example. NS", "example. SOA", "c.example. A", "c.example. TXT", "a.c.example. A"}, sets); diff != "" {
		t.Errorf("sets (-want +got)\n%s", diff)
	}
	for name, ask := range map[string]func() error{
		"no number": func() error {
			_, err := l.ListHostedZones(l.Ctx(), &route53v1.ListHostedZonesRequest{Maxitems: new("0")})
			return err
		},
		"a type alone": func() error {
			_, err := l.ListResourceRecordSets(l.Ctx(), &route53v1.ListResourceRecordSetsRequest{Id: ids[0], Type: new("A")})
			return err
		},
		"an id alone": func() error {
			_, err := l.ListHostedZonesByName(l.Ctx(), &route53v1.ListHostedZonesByNameRequest{Hostedzoneid: &ids[0]})
			return err
		},
		"no vpc": func() error {
			_, err := l.ListHostedZonesByVPC(l.Ctx(), &route53v1.ListHostedZonesByVPCRequest{})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) { servicetest.WantCode(t, ask(), "InvalidInput") })
	}
}
