package route53

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	"github.com/posternhq/postern/test/servicetest"
)

const endpointAlias = `alias_target {hosted_zone_id: "Z1YSA3EXCYUU9Z" evaluate_target_health: true ` +
	`dns_name: "vpce-1-x.execute-api.us-west-2.vpce.amazonaws.com"}`

// routed returns a batch for www.example.com. A line has the action, the identifier or "-", and further fields in text
// format. The record "a" has the address 192.0.2.97, "b" the next one, and so on.
func (l *zoneLab) routed(lines ...string) *route53v1.ChangeBatch {
	l.Helper()
	batch := &route53v1.ChangeBatch{}
	for _, line := range lines {
		words := strings.SplitN(line+" ", " ", 3)
		change := set(fmt.Sprintf("%s www.example.com. 60 A 192.0.2.%d", words[0], words[1][0]))
		record := change.GetResourceRecordSet()
		fields := &route53v1.ResourceRecordSet{}
		if err := prototext.Unmarshal([]byte(words[2]), fields); err != nil {
			l.Fatal(err)
		}
		proto.Merge(record, fields)
		if words[1] != "-" {
			record.SetIdentifier = &words[1]
		}
		if record.AliasTarget != nil {
			record.Ttl = nil
			record.ResourceRecords = nil
		}
		batch.Changes = append(batch.Changes, change)
	}
	return batch
}

func (l *zoneLab) route(zone string, lines ...string) error {
	l.Helper()
	_, err := l.ChangeResourceRecordSets(l.Ctx(), &route53v1.ChangeResourceRecordSetsRequest{Id: zone, ChangeBatch: l.routed(lines...)})
	return err
}

func (l *zoneLab) mustRoute(zone string, lines ...string) {
	l.Helper()
	if err := l.route(zone, lines...); err != nil {
		l.Fatalf("the changes %q failed: %v", lines, err)
	}
}

func TestRoutingRefusals(t *testing.T) {
	const input, batch = "InvalidInput", "InvalidChangeBatch"
	for _, row := range []struct{ existing, change, code, says string }{
		{"", `CREATE a`, input, "found none"},
		{"", `CREATE a weight: 1 region: "us-east-1"`, input, "more than one"},
		{"", `CREATE - weight: 1`, input, "SetIdentifier"},
		{"", `CREATE a weight: 256`, input, "Weight"},
		{"", `CREATE a region: "us-middle-1"`, input, "Region"},
		{"", `CREATE a failover: "primary"`, input, "Failover"},
		{"", `CREATE a failover: "PRIMARY"`, batch, "health check"},
		{"", `CREATE a weight: 1 health_check_id: "none"`, "NoSuchHealthCheck", "none"},
		{"", `CREATE a multi_value_answer: true ` + endpointAlias, batch, "alias"},
		{"", `CREATE a multi_value_answer: true type: "CNAME"`, batch, "CNAME"},
		{"", `CREATE a weight: 1 type: "NS"`, batch, "only these types"},
		{"", `CREATE a geo_location {}`, "", "geolocation"},
		{`CREATE a failover: "SECONDARY"`, `CREATE b failover: "SECONDARY"`, batch, "SECONDARY too"},
		{`CREATE a region: "us-east-1"`, `CREATE b region: "us-east-1"`, batch, "us-east-1 too"},
		{`CREATE -`, `CREATE a weight: 1`, batch, "mixed"},
		{`CREATE a weight: 1`, `UPSERT -`, batch, "mixed"},
		{`CREATE a weight: 1`, `CREATE b region: "us-east-1"`, batch, "mixed"},
		{`CREATE a weight: 1`, `UPSERT a region: "us-east-1"`, batch, "change the routing policy"},
		{`CREATE a weight: 1`, `CREATE b weight: 1 ttl: 5`, batch, "same TTL"},
		{`CREATE a weight: 1`, `CREATE - type: "CNAME"`, batch, "conflicts"},
		{`CREATE a weight: 1`, `DELETE a weight: 2`, batch, "do not match"},
	} {
		t.Run(row.says, func(t *testing.T) {
			l := newZoneLab(t)
			zone := l.makeZone("example.com", "")
			if row.existing != "" {
				l.mustRoute(zone, row.existing)
			}
			err := l.route(zone, row.change)
			servicetest.WantCode(t, err, row.code)
			if !strings.Contains(fmt.Sprint(err), row.says) {
				t.Errorf("%s: got %v, want an error with %q", row.change, err, row.says)
			}
		})
	}
}

func TestGroupIsListedByIdentifierAndChangesAsAWhole(t *testing.T) {
	l := newZoneLab(t)
	zone := l.makeZone("example.com", "")
	l.mustRoute(zone, "CREATE -")
	l.mustRoute(zone, "DELETE -", "CREATE c weight: 3", "CREATE a weight: 0")
	l.mustRoute(zone, "CREATE b weight: 2")
	if got := l.newest().GetRecords(); len(got) != 1 || len(got[0].GetAfter().GetMembers()) != 3 {
		t.Errorf("the name servers get %v, want one group of three records", got)
	}
	all := []string{"DELETE a weight: 0", "DELETE b weight: 2", "DELETE c weight: 3"}
	request := &route53v1.ListResourceRecordSetsRequest{Id: zone, Name: new("www.example.com"), Maxitems: new("1")}
	for i, want := range l.routed(all...).GetChanges() {
		page, err := l.ListResourceRecordSets(l.Ctx(), request)
		if got := servicetest.Must(t, page, err).GetResourceRecordSets()[0]; !proto.Equal(got, want.GetResourceRecordSet()) {
			t.Errorf("page %d has %v, want %v", i, got, want.GetResourceRecordSet())
		}
		request.Type = page.NextRecordType
		request.Identifier = page.NextRecordIdentifier
	}
	l.mustRoute(zone, all...)
	if got := l.newest().GetRecords()[0].GetAfter(); got != nil {
		t.Errorf("after the last deletion, the name servers get %v, want nothing", got)
	}
}

func TestFailoverWarnings(t *testing.T) {
	l := newZoneLab(t)
	const primary = `CREATE a failover: "PRIMARY" ` + endpointAlias
	for line, want := range map[string]string{
		primary:                           "relies only on EvaluateTargetHealth",
		primary + ` health_check_id: "1"`: "[]",
		strings.Replace(primary, "true", "false", 1):                               "never fails over",
		strings.Replace(primary, "execute-api.us-west-2.vpce", "elb.us-west-2", 1): "[]",
	} {
		changes, err := readBatch(l.routed(line))
		if got := fmt.Sprint(failoverWarnings(changes)); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: got the warnings %s and the error %v, want %s", line, got, err, want)
		}
	}
}

func TestDNSAnswerDrawsAmongHealthyRecords(t *testing.T) {
	l := newZoneLab(t)
	l.Profile("instant")
	l.Route53Server = New(l.Config, WithExplainer(func(context.Context, *dnsv1.Question) (*dnsv1.PlaceAnswer, error) {
		link := &dnsv1.Link{Choices: []*dnsv1.Choice{{Record: `the weighted record "a"`, Healthy: false}}}
		return &dnsv1.PlaceAnswer{Outcomes: []*dnsv1.Outcome{{Links: []*dnsv1.Link{link}}}}, nil
	}))
	zone := l.makeZone("example.com", "")
	l.mustRoute(zone, "CREATE a weight: 9", "CREATE b weight: 1", "CREATE c weight: 1")
	request := &route53v1.TestDNSAnswerRequest{Hostedzoneid: &zone, Recordname: new("www.example.com"), Recordtype: new("A")}
	got := map[string]bool{}
	for range 40 {
		answer, err := l.TestDNSAnswer(l.Ctx(), request)
		got[strings.Join(servicetest.Must(t, answer, err).GetRecordData(), " ")] = true
	}
	if len(got) != 2 || !got["192.0.2.98"] || !got["192.0.2.99"] {
		t.Errorf("the answers are %v, want those of b and of c", got)
	}
}
