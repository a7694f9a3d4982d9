// Package shop tests package trace on a real cluster. If these tests were beside that package's internal tests, the go command
// would compile much of the cluster again for them.
package shop

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/diagnose/trace"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	"github.com/posternhq/postern/posterntest"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

//go:embed testdata/shop.yaml
var shopTemplate string

// shop is a cluster in the test's own process, so its traces ask a real edge and a real DNS server.
type shop struct {
	*posterntest.Cluster
	admin adminv1.AdminClient
}

type request = adminv1.ExplainConnectionRequest

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func deployShop(t *testing.T) shop {
	// Some outcomes are those of a route that only strict mode enforces.
	cluster := posterntest.Options{Lenient: true}.Start(t)
	conn, err := channel.ToCluster(cluster.Addresses.API, insecure.NewCredentials())
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	stacks := cfnv1.NewCloudFormationClient(conn)
	ctx := metadata.AppendToOutgoingContext(t.Context(), envelope.Region, "us-west-2")
	_, err = stacks.CreateStack(ctx, &cfnv1.CreateStackRequest{
		StackName:    new("shop"),
		TemplateBody: &shopTemplate,
		Capabilities: []string{"CAPABILITY_NAMED_IAM"},
	})
	must(t, err)
	for isComplete := false; !isComplete; time.Sleep(20 * time.Millisecond) {
		events, err := stacks.DescribeStackEvents(ctx, &cfnv1.DescribeStackEventsRequest{StackName: new("shop")})
		must(t, err)
		for _, e := range slices.Backward(events.GetStackEvents()) {
			if e.GetResourceStatus() != "CREATE_IN_PROGRESS" && e.GetResourceStatus() != "CREATE_COMPLETE" {
				t.Fatalf("%s: %s", e.GetLogicalResourceId(), e.GetResourceStatusReason())
			}
			isComplete = isComplete || e.GetLogicalResourceId() == "shop" && e.GetResourceStatus() == "CREATE_COMPLETE"
		}
	}
	must(t, cluster.Wait(ctx))
	return shop{cluster, adminv1.NewAdminClient(conn)}
}

// explain traces a request, by default from the VPC. It also requires that the conclusion does not depend on any detail.
func (s shop) explain(t *testing.T, req *request) *adminv1.ExplainConnectionResponse {
	t.Helper()
	req.Client = cmp.Or(req.GetClient(), "Vpc")
	response, err := s.admin.ExplainConnection(t.Context(), req)
	must(t, err)
	garbled := proto.CloneOf(response)
	for _, hop := range hopsOf(garbled) {
		hop.Detail = "nonsense"
	}
	wantVerdict, wantDoubts := rejudge(proto.CloneOf(response).GetPaths())
	if verdict, doubts := rejudge(garbled.GetPaths()); verdict != wantVerdict || !slices.Equal(doubts, wantDoubts) {
		t.Errorf("%v with nonsense for details: got %v and %q, want %v and %q", req, verdict, doubts, wantVerdict, wantDoubts)
	}
	return response
}

// rejudge concludes from paths alone, and returns the verdict and the names of the doubts that follow from their hops.
func rejudge(paths []*adminv1.ConnectionPath) (verdict adminv1.Verdict, doubts []string) {
	response := &adminv1.ExplainConnectionResponse{Paths: paths}
	trace.Conclude(response)
	for _, p := range response.GetPaths() {
		for _, d := range trace.DoubtsOfPath(p) {
			doubts = append(doubts, d.Name)
		}
	}
	slices.Sort(doubts)
	return response.GetVerdict(), slices.Compact(doubts)
}

func hopsOf(response *adminv1.ExplainConnectionResponse) (hops []*adminv1.Hop) {
	for _, p := range response.GetPaths() {
		hops = append(hops, p.GetHops()...)
	}
	return hops
}

// outcome returns the verdict, and the status and the last hop of the first path, such as "STOPPED 502 target NO_PROGRAM".
func outcome(response *adminv1.ExplainConnectionResponse) string {
	p := response.GetPaths()[0]
	last := p.GetHops()[len(p.GetHops())-1]
	text := fmt.Sprintf("%v %d %s %v", response.GetVerdict(), p.GetStatus(), last.GetKind(), last.GetReason())
	return strings.NewReplacer("VERDICT_", "", " REASON_UNSPECIFIED", "", "REASON_", "").Replace(text)
}

const (
	stage = "shop/prod"
	front = "https://shop.example.com"
)

func TestShop(t *testing.T) {
	s := deployShop(t)
	t.Run("outcomes", s.testOutcomes)
	t.Run("values", s.testValues)
	t.Run("admission", s.testAdmission)
	t.Run("doubts", s.testDoubts)
	t.Run("surveys", s.testSurveys)
	t.Run("errors", s.testErrors)
	// Faults come last, because the health of targets recovers only later.
	t.Run("faults", s.testFaults)
}

func (s shop) testOutcomes(t *testing.T) {
	for req, want := range map[*request]string{
		{Target: stage}:               "REACHED 200 integration",
		{Target: stage + "/missing"}:  "STOPPED 403 method",
		{Target: stage + "/gone"}:     "STOPPED 410 response ERROR_STATUS",
		{Target: stage + "/signed"}:   "STOPPED 403 caller",
		{Target: stage + "/worker"}:   "UNCHECKED 0 server",
		{Target: stage + "/read"}:     "STOPPED 200 permission NO_OBJECT",
		{Target: stage + "/delete"}:   "UNCHECKED 0 server",
		{Target: stage + "/stream"}:   "STOPPED 500 integration NO_SERVICE",
		{Target: stage + "/linked"}:   "REACHED 200 listener rule RULE_RESPONDS",
		{Target: stage + "/closed"}:   "STOPPED 500 listener",
		{Target: stage + "/remapped"}: "REACHED 201 response STATUS_REMAPPED",
		{Target: stage + "/unmapped"}: "STOPPED 500 response RESPONSE_FAILS",

		{Target: stage + "/echo", Method: "POST"}:     "UNCHECKED 0 integration MAPPINGS_FAIL",
		{Target: stage + "/signed", Signer: "shop"}:   "REACHED 200 integration",
		{Target: stage + "/signed", Client: "worker"}: "REACHED 200 integration",
		{Target: stage + "/signed", Admitted: true}:   "UNCHECKED 200 integration",

		{Target: front + "/api/ok"}:             "REACHED 200 integration",
		{Target: front + "/old"}:                "REACHED 301 listener rule RULE_RESPONDS",
		{Target: front + "/empty"}:              "STOPPED 503 target health",
		{Target: front + "/server"}:             "STOPPED 502 target NO_PROGRAM",
		{Target: "shop.example.com"}:            "UNCHECKED 0 listener rule",
		{Target: "http://shop.example.com:443"}: "STOPPED 0 TLS",

		{Target: "https://other.example.com"}: "STOPPED 0 name NO_SUCH_NAME",
		{Target: "https://example.com"}:       "STOPPED 0 name NO_ADDRESS",
		{Target: "https://shop.invalid"}:      "STOPPED 0 name NAME_NOT_SERVED",
		{Target: "http://10.1.2.50"}:          "STOPPED 0 port NO_PROGRAM",
		{Target: "http://10.1.2.50:8080"}:     "STOPPED 0 ingress rules",
		{Target: "http://10.1.1.4"}:           "STOPPED 0 port",
		{Target: "https://10.1.1.4/prod/ok"}:  "STOPPED 0 TLS",
		{Target: "https://192.0.2.1"}:         "UNCHECKED 0 route",

		{Target: "Endpoint", Client: "Server"}:                          "REACHED 0 ingress rules",
		{Target: "Endpoint", Client: "internet"}:                        "STOPPED 0 route",
		{Target: "Endpoint", Client: "onprem"}:                          "STOPPED 0 route",
		{Target: "Endpoint", Client: "onprem", Routes: []string{"Vpc"}}: "STOPPED 0 ingress rules",
		{Target: "https://shop.invalid", Client: "worker"}:              "UNCHECKED 0 route",
		{Target: "https://sts.us-west-2.amazonaws.com"}:                 "UNCHECKED 0 permission",
	} {
		if got := s.explain(t, req); outcome(got) != want {
			t.Errorf("%v: got %q, want %q\n%v", req, outcome(got), want, got)
		}
	}
}

func (s shop) testAdmission(t *testing.T) {
	const want = "Statement 0 of the resource policy allows it."
	hops := hopsOf(s.explain(t, &request{Target: stage}))
	if !slices.ContainsFunc(hops, func(h *adminv1.Hop) bool { return strings.Contains(h.GetDetail(), want) }) {
		t.Errorf("no hop says %q: %v", want, hops)
	}
}

func (s shop) testValues(t *testing.T) {
	endpoint := s.explain(t, &request{Target: "Endpoint", Survey: true}).GetSurvey().GetDependencies()[0].GetName()
	for want, target := range map[*adminv1.Hop]string{
		{Kind: hopkind.Name, Reason: hopv1.Reason_REASON_RESOLVES_TO_ENDPOINT, LeadsTo: endpoint}: stage,

		{Kind: reach.KindRoute, Cidr: "10.1.0.0/16", LeadsTo: "local"}: stage,
		{Kind: reach.KindIngress, Cidr: "10.1.0.0/16"}:                 stage,
		{Kind: reach.KindLink, LeadsTo: "back"}:                        stage + "/linked",
		{Kind: reach.KindListener, Port: 81}:                           stage + "/closed",
		{Kind: reach.KindTarget, LeadsTo: endpoint}:                    front + "/api/ok",
		{Kind: reach.KindRule, Reason: hopv1.Reason_REASON_REWRITTEN}:  front + "/api/ok",
		{Kind: reach.KindRule, Reason: hopv1.Reason_REASON_FORWARDED}:  front + "/server",
	} {
		hasValues := func(h *adminv1.Hop) bool {
			return proto.Equal(want, &adminv1.Hop{Kind: h.Kind, Reason: h.Reason, Port: h.Port, LeadsTo: h.LeadsTo, Cidr: h.Cidr})
		}
		if hops := hopsOf(s.explain(t, &request{Target: target})); !slices.ContainsFunc(hops, hasValues) {
			t.Errorf("%s: no hop has the values %v: %v", target, want, hops)
		}
	}
}

func (s shop) testDoubts(t *testing.T) {
	for _, row := range []struct {
		doubt         string
		with, without *request
	}{
		{"missing-handler", &request{Target: stage + "/misnamed"}, &request{Target: stage + "/worker"}},
		{"integration-unchecked", &request{Target: stage + "/echo", Method: "POST"}, &request{Target: stage}},
		{"integration-denied", &request{Target: stage + "/write", Method: "POST"}, &request{Target: stage + "/delete"}},
		{"rewritten-signature", &request{Target: front + "/api/signed", Signer: "shop"}, &request{Target: front + "/api/ok"}},
		{"route", &request{Target: "https://192.0.2.1"}, &request{Target: front}},
	} {
		for req, want := range map[*request]bool{row.with: true, row.without: false} {
			doubts := s.explain(t, req).GetDoubts()
			if slices.ContainsFunc(doubts, func(d *adminv1.Doubt) bool { return d.GetName() == row.doubt }) != want {
				t.Errorf("%v: got the doubts %v, want %s among them: %t", req, doubts, row.doubt, want)
			}
		}
	}
}

func (s shop) testSurveys(t *testing.T) {
	for req, want := range map[*request]string{
		{Target: stage + "/worker"}:             "API ENDPOINT FUNCTION",
		{Target: stage + "/linked"}:             "API ENDPOINT LOAD_BALANCER TARGET TARGET_GROUP",
		{Target: front + "/server"}:             "LOAD_BALANCER TARGET TARGET_GROUP",
		{Target: "10.1.2.50", Client: "worker"}: "SERVER",
	} {
		req.Survey = true
		var kinds []string
		for _, d := range s.explain(t, req).GetSurvey().GetDependencies() {
			kinds = append(kinds, strings.TrimPrefix(d.GetKind().String(), "DEPENDENCY_KIND_"))
		}
		slices.Sort(kinds)
		if got := strings.Join(slices.Compact(kinds), " "); got != want {
			t.Errorf("%v depends on %q, want %q", req, got, want)
		}
	}
}

func (s shop) testErrors(t *testing.T) {
	for req, want := range map[*request]string{
		{Client: "Vpc", Target: "ftp://shop"}:                     "Invalid URL",
		{Client: "Vpc", Target: "shop/test"}:                      "has no stage",
		{Client: "Vpc", Target: "nothing"}:                        "is not an API",
		{Client: "Vpc", Target: stage, Method: "PUT"}:             "has no PUT method",
		{Client: "Vpc", Target: "Endpoint", Method: "GET"}:        "give a URL",
		{Client: "Vpc", Target: stage, Signer: "nobody"}:          "no role or user",
		{Client: "Vpc", Target: stage, Routes: []string{"Vpc"}}:   "Only the client onprem",
		{Client: "Vpc", Target: stage, SourceAddress: "10.1.1.9"}: "--addresses as-is",
		{Client: "subnet-0000000a", Target: stage}:                "add --subnet subnet-0000000a",
		{Client: "worker", Target: stage, Subnet: "SubnetB"}:      "is not in subnet-",
	} {
		if _, err := s.admin.ExplainConnection(t.Context(), req); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want an error with %q", req, err, want)
		}
	}
}

func (s shop) testFaults(t *testing.T) {
	for _, row := range []struct{ fault, target string }{
		{"function worker down", stage + "/worker"},
		{"function worker status 503", stage + "/worker"},
		{"target 10.1.1.4 status 503", front + "/api/ok"},
		{"zone us-west-2b down", "http://10.1.2.50"},
	} {
		must(t, s.AddFault(t.Context(), row.fault))
		must(t, s.Wait(t.Context()))
		hops := hopsOf(s.explain(t, &request{Target: row.target}))
		if last := hops[len(hops)-1]; last.GetPasses() || !slices.Equal(last.GetFaults(), []string{row.fault}) {
			t.Errorf("%s: the trace ends with %v, want a stop with this fault", row.fault, last)
		}
		must(t, s.ClearFaults(t.Context()))
	}
}
