package trace

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// The path to an API depends on the answer from the resolver of the client's VPC.
func TestExplainWayToAPI(t *testing.T) {
	const public, private, domain = "public0001", "private001", ".execute-api.us-west-2.amazonaws.com"
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	endpoint := l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId()).GetVpcEndpointId()
	for id, kind := range map[string]string{public: "REGIONAL", private: "PRIVATE"} {
		l.Cluster.Put(t, &statev1.Record{
			Key: state.Key{Type: statev1.Type_TYPE_REST_API, Account: servicetest.Account, Region: "us-west-2", ID: id}.Proto(),
			Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{
				Id: &id, EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{kind}}},
			}},
		})
	}
	a := func(address string) *dnsv1.Result {
		return &dnsv1.Result{Rcode: "NOERROR", Records: []string{"some.name. 60 IN CNAME other.name.", "other.name. 60 IN A " + address}}
	}
	missing := &dnsv1.Result{Rcode: "NXDOMAIN"}
	for _, row := range []struct {
		name, target, asked string
		answers             []*dnsv1.Result
		// want holds the result and the last hop of each path.
		want []string
	}{
		{"captured", public, public + domain, []*dnsv1.Result{a("10.1.0.4")}, []string{"false API " + public + " is public, and " + endpoint + " serves private APIs only: it answers 403. " +
			"Call the API by a custom domain name with an alias record, or disable the private DNS of " + endpoint}},
		{"captured private one", "https://" + private + domain + ":443/prod/pets?a=b", private + domain, []*dnsv1.Result{a("10.1.0.4")}, []string{"false edge  no edge serves this address"}},
		{"public name", "https://" + strings.ToUpper(public) + domain, public + domain, []*dnsv1.Result{a("127.0.0.1")}, []string{"false edge  no edge serves this address"}},
		{"private DNS under way", private, private + domain, []*dnsv1.Result{missing},
			[]string{"false name " + private + domain + " does not resolve (NXDOMAIN) postern dns explain "}},
		{"name servers that disagree", private + "-" + endpoint + domain, private + "-" + endpoint + domain, []*dnsv1.Result{a("10.1.0.4"), missing},
			[]string{"true ingress rules", "false name " + private + "-" + endpoint + domain + " does not resolve (NXDOMAIN). The endpoint " + endpoint + " is not associated"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			tracer := l.asked(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
				if q.GetProbe() != nil {
					return &ask.Asked{}
				}
				if got := q.GetName(); got.GetName() != row.asked || got.GetPlace() != vpc+"/us-west-2a" {
					t.Errorf("asked %v", got)
				}
				place := &dnsv1.PlaceAnswer{}
				for _, r := range row.answers {
					place.Outcomes = append(place.Outcomes, &dnsv1.Outcome{Result: r})
				}
				explanation := &dnsv1.Explanation{Places: []*dnsv1.PlaceAnswer{place}}
				return &ask.Asked{Replies: []*clusterv1.Reply{{Carrier: "dns1", Answer: &syncv1.Answer{Message: &syncv1.Answer_Explanation{Explanation: explanation}}}}}
			})
			paths := ok(tracer.Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: row.target})).GetPaths()
			if len(paths) != len(row.want) {
				t.Fatalf("paths %v", paths)
			}
			for i, p := range paths {
				last := p.GetHops()[len(p.GetHops())-1]
				got := map[bool]string{true: "true ", false: "false "}[p.GetReached()] + last.GetKind() + " " + last.GetSubject() + " " + last.GetDetail()
				got += " " + last.GetCommand()
				if !strings.HasPrefix(got, row.want[i]) {
					t.Errorf("path %d ends with %q, want %q", i, got, row.want[i])
				}
			}
		})
	}
	answer := ok(l.alone().Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: endpoint}))
	if got := answer.GetCapturedApis(); len(got) != 1 || got[0] != public {
		t.Errorf("the endpoint captures %q", got)
	}
	forwards := l.asked(func(syncv1.Domain, *syncv1.Query) *ask.Asked {
		explanation := &dnsv1.Explanation{Places: []*dnsv1.PlaceAnswer{{Outcomes: []*dnsv1.Outcome{{}}}}}
		return &ask.Asked{Replies: []*clusterv1.Reply{{Carrier: "dns1", Answer: &syncv1.Answer{Message: &syncv1.Answer_Explanation{Explanation: explanation}}}}}
	})
	answer = ok(forwards.Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: private}))
	if answer.GetVerdict() != adminv1.Verdict_VERDICT_UNCHECKED || !strings.Contains(answer.GetSummary(), "unchecked: name") {
		t.Errorf("a name that is forwarded out of the simulation: got %q, want the name to be unchecked", answer.GetSummary())
	}
}

// resolvingTo returns a tracer whose DNS servers resolve every name to an address.
func (l *lab) resolvingTo(address string) *Tracer {
	result := &dnsv1.Result{Rcode: "NOERROR", Records: []string{"shop.example.com. 60 IN A " + address}}
	explanation := &dnsv1.Explanation{Places: []*dnsv1.PlaceAnswer{{Outcomes: []*dnsv1.Outcome{{Result: result}}}}}
	answer := &syncv1.Answer{Message: &syncv1.Answer_Explanation{Explanation: explanation}}
	return l.asked(func(_ syncv1.Domain, q *syncv1.Query) *ask.Asked {
		if q.GetProbe() != nil {
			return &ask.Asked{}
		}
		return &ask.Asked{Replies: []*clusterv1.Reply{{Carrier: "dns1", Answer: answer}}}
	})
}

func TestOtherDNSServerLeavesNameUnchecked(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
	for _, row := range []struct{ server, target, want string }{
		{"AmazonProvidedDNS", "shop.example.com", "Reached. " + networkOnly},
		{"10.1.0.53", "shop.example.com", "Reached, as far as it was checked. Left unchecked: name. " + networkOnly},
		{"10.1.0.53", "10.1.0.4", "Reached. " + networkOnly},
	} {
		servers := []*ec2v1.NewDhcpConfiguration{{Key: new("domain-name-servers"), Values: []string{row.server}}}
		options := ok(l.CreateDhcpOptions(l.Ctx(), &ec2v1.CreateDhcpOptionsRequest{DhcpConfigurations: servers})).GetDhcpOptions()
		ok(l.AssociateDhcpOptions(l.Ctx(), &ec2v1.AssociateDhcpOptionsRequest{VpcId: &vpc, DhcpOptionsId: options.DhcpOptionsId}))
		got := ok(l.resolvingTo("10.1.0.4").Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: row.target}))
		if got.GetSummary() != row.want {
			t.Errorf("%s with the DNS server %s: got %q, want %q", row.target, row.server, got.GetSummary(), row.want)
		}
	}
}

func TestAddressWithoutInterface(t *testing.T) {
	l := newLab(t)
	other := l.VPCWithDNS("10.1.0.0/16")
	l.Subnet(other, "10.1.0.0/24", "us-west-2a")
	vpc := l.VPCWithDNS("10.1.0.0/16")
	subnet := l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId()
	for address, want := range map[string]string{
		"10.1.0.200": "which lies in " + subnet + " but belongs to no network interface",
		"10.1.9.200": "which belongs to no network interface",
		"127.0.0.1":  "outside of VPCs",
	} {
		request := &adminv1.ExplainConnectionRequest{Client: vpc, Target: "shop.example.com"}
		got := ok(l.resolvingTo(address).Explain(l.Ctx(), request)).GetPaths()[0].GetHops()[0].GetDetail()
		if got != "resolves to "+address+", "+want {
			t.Errorf("%s: got %q, want it to end with %q", address, got, want)
		}
	}
}
