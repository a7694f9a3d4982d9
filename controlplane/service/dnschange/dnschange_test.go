package dnschange_test

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/service/route53"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// nameLab is a Lab with the Ledger of an additional service.
type nameLab struct {
	*servicetest.Lab
	ledger *dnschange.Ledger
}

func newNameLab(t *testing.T) *nameLab {
	t.Helper()
	l := servicetest.NewLab(t, ec2.New)
	return &nameLab{Lab: l, ledger: dnschange.NewLedger(l.Config)}
}

// namedAPI returns an API as the API Gateway service stores it.
func namedAPI(id, kind string, endpoints ...string) *apigatewayv1.RestApi {
	return &apigatewayv1.RestApi{Id: &id, EndpointConfiguration: &apigatewayv1.EndpointConfiguration{
		Types: &awsv1.StringList{Values: []string{kind}}, VpcEndpointIds: endpoints,
	}}
}

// save commits an API with the change of names that its write causes.
func (l *nameLab) save(before, after *apigatewayv1.RestApi) *statev1.DnsChange {
	l.Helper()
	id := before.GetId() + after.GetId()
	if before != nil && after != nil {
		id = after.GetId()
	}
	key := state.Key{Type: statev1.Type_TYPE_REST_API, Account: servicetest.Account, Region: servicetest.Region, ID: id}
	txn := &statev1.Txn{Deletes: []*statev1.Key{key.Proto()}}
	if after != nil {
		txn.Puts = append(txn.Puts, &statev1.Record{Key: key.Proto(), Value: &statev1.Record_RestApi{RestApi: after}})
	}
	change := l.ledger.OfAPI(l.View(), before, after, key)
	if change != nil {
		txn.Puts = append(txn.Puts, change)
	}
	if _, err := l.Cluster.Propose(l.Context(), txn); err != nil {
		l.Fatal(err)
	}
	return change.GetDnsChange()
}

func TestNamesOfAPIsAndEndpoints(t *testing.T) {
	l := newNameLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	a, b := l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId(), l.Subnet(vpc, "10.1.1.0/24", "us-west-2b").GetSubnetId()
	e := l.Endpoint(vpc, a, b)
	id := e.GetVpcEndpointId()
	regional, zoneB := e.GetDnsEntrys()[0].GetDnsName()+".", e.GetDnsEntrys()[2].GetDnsName()+"."
	l.WantResolve(regional, "10.1.0.4", "10.1.1.4")
	l.WantResolve(zoneB, "10.1.1.4")

	public := "abcde12345.execute-api.us-west-2.amazonaws.com."
	alias := "abcde12345-" + id + ".execute-api.us-west-2.amazonaws.com."
	api := namedAPI("abcde12345", "REGIONAL")
	l.save(nil, api)
	l.WantResolve(public, "127.0.0.1")
	private := namedAPI("abcde12345", "PRIVATE", "vpce-00000000000000000", id, id)
	l.save(api, private)
	l.WantResolve(public)
	l.WantResolve(alias, "10.1.0.4", "10.1.1.4")
	renamed := proto.CloneOf(private)
	renamed.Name = new("other")
	if c := l.save(private, renamed); c != nil {
		t.Errorf("a new description of the API changes names: %v", c)
	}

	// The alias changes with the endpoint and is removed with it.
	modify := &ec2v1.ModifyVpcEndpointRequest{VpcEndpointId: &id, RemoveSubnetIds: []string{a}}
	_, err := l.ModifyVpcEndpoint(l.Ctx(), modify)
	servicetest.Must(t, 0, err)
	l.WantResolve(alias, "10.1.1.4")
	l.WantResolve(regional, "10.1.1.4")
	l.DeleteEndpoint(id)
	l.WantResolve(alias)
	l.WantResolve(regional)
	l.WantResolve(zoneB)
	// An association with a deleted endpoint has no name to remove.
	if c := l.save(renamed, namedAPI("abcde12345", "PRIVATE")); c != nil {
		t.Errorf("removing a dangling association changes names: %v", c)
	}
}

func TestChangeRecord(t *testing.T) {
	l := newNameLab(t)
	l.Profile("aws")
	c := l.save(nil, namedAPI("abcde12345", "EDGE"))
	want := &statev1.DnsChange{
		Id: c.GetId(), Profile: "aws", Seed: 1, Comment: "Names of abcde12345", Subject: "abcde12345", Account: servicetest.Account, Region: servicetest.Region,
		Attempts: []int64{l.Now.UnixNano()}, SubmittedAt: l.Now.UnixNano(),
		Records: []*statev1.RecordChange{{
			Name: "abcde12345.execute-api.us-west-2.amazonaws.com.", Type: "A", After: &statev1.RRset{Ttl: 60, Addresses: []string{"127.0.0.1"}},
		}},
	}
	if !proto.Equal(c, want) || !regexp.MustCompile(`^C[A-Z0-9]{20}$`).MatchString(c.GetId()) {
		t.Errorf("change %v\nwant %v", c, want)
	}
	// Commit times never decrease, even if the clock goes back and the service is new.
	first := c.GetAttempts()[0]
	l.Now = l.Now.Add(-time.Hour)
	l.ledger = dnschange.NewLedger(l.Config)
	if c := l.save(nil, namedAPI("fghij12345", "EDGE")); c.GetAttempts()[0] != first {
		t.Errorf("commit time %d after %d", c.GetAttempts()[0], first)
	}
}

func TestGetChangeAndKick(t *testing.T) {
	l := newNameLab(t)
	l.Profile("aws")
	route53 := route53.New(l.Config)
	status := func(id string) string {
		answer, err := route53.GetChange(l.Ctx(), &route53v1.GetChangeRequest{Id: id})
		return servicetest.Must(t, answer, err).GetChangeInfo().GetStatus()
	}
	key := state.Key{Type: statev1.Type_TYPE_REST_API, Account: servicetest.Account, Region: servicetest.Region, ID: "abcde12345"}
	change := l.save(nil, namedAPI(key.ID, "EDGE"))
	other := l.save(nil, namedAPI("fghij12345", "EDGE"))
	id := change.GetId()
	if s := status(id); s != "PENDING" {
		t.Errorf("at once: %s", s)
	}
	// A lost change stays PENDING until it is resubmitted.
	lost := proto.CloneOf(change)
	lost.Lost = true
	l.Cluster.Put(l.T, &statev1.Record{Key: state.Key{Type: statev1.Type_TYPE_DNS_CHANGE, ID: id}.Proto(), Value: &statev1.Record_DnsChange{DnsChange: lost}})
	l.Now = l.Now.Add(time.Hour)
	if s := status(id); s != "PENDING" {
		t.Errorf("lost, after an hour: %s", s)
	}
	if s := status("/change/" + other.GetId()); s != "INSYNC" {
		t.Errorf("not lost, after an hour: %s", s)
	}
	kicked := l.ledger.Retry(l.View(), key)
	if len(kicked) != 1 || len(kicked[0].GetDnsChange().GetAttempts()) != 2 {
		t.Fatalf("kicked %v", kicked)
	}
	l.Cluster.Put(l.T, kicked...)
	l.Now = l.Now.Add(10 * time.Minute)
	if s := status(id); s != "INSYNC" {
		t.Errorf("driven again, after ten minutes: %s", s)
	}
	if again := l.ledger.Retry(l.View(), key); len(again) != 0 {
		t.Errorf("a change in sync is kicked: %v", again)
	}
	// The changes of other APIs are dropped when there are many.
	if n, own := l.ledger.Pending(key); n != 1 || own != 0 {
		t.Errorf("the ledger holds %d changes, %d of them of this API, want that of the other API", n, own)
	}
	_, err := route53.GetChange(l.Ctx(), &route53v1.GetChangeRequest{Id: "CNOTHING"})
	servicetest.WantCode(t, err, "NoSuchChange")
	_, err = route53.GetChange(servicetest.As(t.Context(), "222222222222", servicetest.Region), &route53v1.GetChangeRequest{Id: id})
	servicetest.WantCode(t, err, "NoSuchChange")
}

// The cost of a deployment depends only on the changes of its own API, however many other changes are in
// progress.
func TestRetryVisitsOwnChanges(t *testing.T) {
	l := newNameLab(t)
	l.Profile("aws")
	key := state.Key{Type: statev1.Type_TYPE_REST_API, Account: servicetest.Account, Region: servicetest.Region, ID: "api0000007"}
	for i := range 20 {
		l.save(nil, namedAPI(fmt.Sprintf("api%07d", i), "EDGE"))
	}
	if kicked := l.ledger.Retry(l.View(), key); len(kicked) != 1 {
		t.Errorf("kicked %v", kicked)
	}
	if all, visited := l.ledger.Pending(key); all != 20 || visited != 1 {
		t.Errorf("%d of %d changes were visited, want 1 of 20", visited, all)
	}
}

// Deployments with a frozen DNS clock must not grow a record without bound.
func TestKicksAreBounded(t *testing.T) {
	l := newNameLab(t)
	l.Profile("aws")
	key := state.Key{Type: statev1.Type_TYPE_REST_API, Account: servicetest.Account, Region: servicetest.Region, ID: "abcde12345"}
	change := l.save(nil, namedAPI(key.ID, "EDGE"))
	for range dnschange.MaxAttempts + 10 {
		l.Cluster.Put(l.T, l.ledger.Retry(l.View(), key)...)
	}
	r := l.View().Get(state.Key{Type: statev1.Type_TYPE_DNS_CHANGE, ID: change.GetId()})
	if n := len(r.GetDnsChange().GetAttempts()); n != dnschange.MaxAttempts {
		t.Errorf("%d attempts, want %d", n, dnschange.MaxAttempts)
	}
}

// A deployment of an API resubmits the changes of endpoints that contain its aliases.
func TestKickOfAnAlias(t *testing.T) {
	l := newNameLab(t)
	l.Profile("aws")
	vpc := l.VPCWithDNS("10.1.0.0/16")
	subnet := l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId()
	id := l.Endpoint(vpc, subnet).GetVpcEndpointId()
	l.save(nil, namedAPI("abcde12345", "PRIVATE", id))
	l.Now = l.Now.Add(time.Hour)
	l.DeleteEndpoint(id)
	for api, want := range map[string]int{"abcde12345": 1, "fghij12345": 0} {
		if n := len(l.ledger.Retry(l.View(), state.Key{Type: statev1.Type_TYPE_REST_API, Account: servicetest.Account, Region: servicetest.Region, ID: api})); n != want {
			t.Errorf("a deployment of %s kicks %d changes, want %d", api, n, want)
		}
	}
}
