package edge

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/internal/aws/apikey"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Edges that share a Lab respond like a single edge, whichever of them receives a client's calls.
func TestLab(t *testing.T) {
	var asked atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		_, _ = io.WriteString(w, `{"principalId":"anna","policyDocument":{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}}`)
	}))
	defer server.Close()
	w := guarded(newWorld(), server.URL, &apigatewayv1.Authorizer{Type: proto.String("TOKEN"), IdentitySource: proto.String("method.request.header.Authorization")})
	w.route(0, "GET", "/").Method.ApiKeyRequired = proto.Bool(true)
	stage := []*apigatewayv1.ApiStage{{ApiId: proto.String(privateAPI), Stage: proto.String("prod")}}
	w.plans = []*edgev1.UsagePlan{
		{Id: "rate", Account: account, Region: region, ApiStages: stage, Throttle: &apigatewayv1.ThrottleSettings{RateLimit: proto.Float64(0.001), BurstLimit: proto.Int32(3)}},
		{Id: "quota", Account: account, Region: region, ApiStages: stage, Quota: &apigatewayv1.QuotaSettings{Limit: proto.Int32(3), Period: proto.String("MONTH")}},
	}
	for _, plan := range w.plans {
		hash := apikey.Hash(account, region, plan.GetId())
		w.planKeys = append(w.planKeys, &edgev1.UsagePlanKey{UsagePlanId: plan.GetId(), Id: "k-" + plan.GetId(), Account: account, Region: region, ValueHash: hash[:]})
	}
	lab, edges := new(Lab), [2]*Edge{}
	for i := range edges {
		edges[i], _, _ = newEdge(t, func(c *Config) { c.Lab = lab })
		// The control plane normally supplies this number.
		edges[i].usage.Throttles.Share(len(edges))
		table, rejected := compile.Compile(nil, w.update(t, 1))
		if len(rejected) > 0 {
			t.Fatalf("the resources %v were rejected, want none", rejected)
		}
		edges[i].Install(table)
	}
	passed := func(path, header, value string) (n int) {
		for i := range 8 {
			r := httptest.NewRequest(http.MethodGet, "https://"+privateHost+"/prod"+path, nil)
			r.Header.Set(header, value)
			if serveFrom(edges[i%2], viaA, r).Code == 200 {
				n++
			}
		}
		return n
	}
	if n := passed("/pets", "Authorization", "t"); n != 8 || asked.Load() != 1 {
		t.Errorf("the authorizer was asked %d times for %d of 8 calls", asked.Load(), n)
	}
	for _, plan := range w.plans {
		if n := passed("/", "X-Api-Key", plan.GetId()); n != 3 {
			t.Errorf("%s: %d calls passed, want 3", plan.GetId(), n)
		}
	}
}

// The reason for a 5xx response from the edge appears in the edge's log, in the stage's log and in a
// header. For strangers, the header says only where to look.
func TestFailuresAreExplained(t *testing.T) {
	b := &backend{status: 200}
	server := httptest.NewServer(b)
	defer server.Close()
	var log lockedBuffer
	for _, lab := range []*Lab{nil, new(Lab)} {
		for _, headers := range []bool{true, false} {
			r := start(t, functional(newWorld(), server.URL), func(c *Config) {
				c.Lab, c.Headers, c.Logger = lab, headers, slog.New(slog.NewTextHandler(&log, nil))
			})
			for _, c := range []struct{ path, answer, why string }{
				{"/fn/1", `{"body":{"id":1}}`, "body must be a string"},
				// A different error is reported immediately.
				{"/fn/1", `{"statusCode":"ok\nso"}`, "is not a number"},
				{"/nowhere", ``, "postern function serve"},
			} {
				b.answer = c.answer
				call := privateCall()
				call.path = "/prod" + c.path
				res := r.must(call)
				id := res.header["X-Amzn-Requestid"][0]
				want := ""
				if headers {
					want = "postern logs " + privateAPI + "/prod --request-id " + id
					if lab != nil {
						want = c.why
					}
				}
				if got := res.header.Get("X-Postern-Warning"); res.status < 500 || !strings.Contains(got, want) || !headers && got != "" || lab == nil && strings.Contains(got, c.why) {
					t.Errorf("%s: got %d, warning %q, want %q", c.answer, res.status, got, want)
				}
				page := r.ReadLogs(&edgev1.LogQuery{ApiId: privateAPI, Stage: "prod", RequestId: id})
				if text := fmt.Sprint(page.GetRequests()); !strings.Contains(text, c.why) {
					t.Errorf("%s: the stage's log has %s", c.answer, text)
				}
				if !strings.Contains(log.String(), c.why) {
					t.Errorf("%s: the reason is not in the log:\n%s", c.answer, log.String())
				}
			}
		}
	}
}
