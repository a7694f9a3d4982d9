package edge

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/internal/requestfeed"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func TestReportRevealsMaskedErrorAndCache(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(requestclass.Header) != "" {
			t.Error("the backend got the request for a report")
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer backend.Close()
	w := newWorld()
	stage := w.stages[0]
	stage.Routes[1].Method = mock(200)
	integration := stage.Routes[1].Method.MethodIntegration
	integration.Type = new("HTTP")
	integration.HttpMethod = new("GET")
	integration.Uri = &backend.URL
	stage.CacheClusterSize = "0.5"
	stage.MethodSettings = map[string]*apigatewayv1.MethodSetting{"*/*": {
		CachingEnabled:       new(true),
		ThrottlingRateLimit:  new(10.0),
		ThrottlingBurstLimit: new(int32(500)),
	}}
	e := w.edge(t)
	e.cfg.Headers = true
	for i, step := range []struct {
		request string
		lab     *Lab
		want    string
	}{
		{requestclass.Plain, nil, "failed, rate-limit=10"},
		{requestclass.Plain, nil, "failed, stage-cache, rate-limit=10"},
		{requestclass.Uncached, nil, "failed, stage-cache, rate-limit=10"},
		{requestclass.Uncached, &Lab{}, "failed, rate-limit=10"},
		{"", nil, ""},
	} {
		e.cfg.Lab = step.lab
		r := httptest.NewRequest(http.MethodGet, "https://"+privateHost+"/prod/pets", nil)
		if step.request != "" {
			r.Header.Set(requestclass.Header, step.request)
		}
		response := serveFrom(e, viaA, r)
		if got := strings.Join(response.Header()["x-postern-report"], ""); got != step.want || response.Code != http.StatusOK {
			t.Errorf("request %d got the status %d and the report %q, want 200 and %q", i, response.Code, got, step.want)
		}
	}
}

func TestCacheCheckBypassesOnce(t *testing.T) {
	var broken atomic.Bool
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if broken.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer backend.Close()
	w := newWorld()
	stage := w.stages[0]
	stage.Routes[1].Method = mock(200)
	integration := stage.Routes[1].Method.MethodIntegration
	integration.Type = new("HTTP")
	integration.HttpMethod = new("GET")
	integration.Uri = &backend.URL
	stage.CacheClusterSize = "0.5"
	stage.MethodSettings = map[string]*apigatewayv1.MethodSetting{"*/*": {CachingEnabled: new(true)}}
	e := w.edge(t)
	journal := &requestfeed.Journal{}
	e.cfg.Journal = journal
	position := journal.Read(nil).GetPosition()
	own := stage.GetApiId() + "/prod"
	for i, step := range []struct {
		id, stage     string
		fromCache     bool
		failedWithout string
	}{
		{"a", "other/prod", false, ""},
		{"a", "other/prod", true, ""},
		{"a", own, false, requestclass.DoubtStageCache},
		{"a", own, true, ""},
		{"b", own, false, requestclass.DoubtStageCache},
	} {
		journal.CheckCaches(&edgev1.CacheCheck{Id: step.id, Stages: []string{step.stage}})
		serveFrom(e, viaA, httptest.NewRequest(http.MethodGet, "https://"+privateHost+"/prod/pets", nil))
		broken.Store(true)
		page := journal.Read(position)
		position = page.GetPosition()
		if got := page.GetRequests()[0]; got.GetFromCache() != step.fromCache || got.GetFailedWithout() != step.failedWithout {
			t.Errorf("request %d was recorded as %v, want %+v", i, got, step)
		}
	}
}

func TestCauseNamesMaskedStatus(t *testing.T) {
	cause := errorCause{class: requestclass.Failed, verdict: allowed, status: 200, hiddenStatus: 500, deniedBy: -1, wasAllowedBy: -1}
	const want = "the backend's result counts as 500, but an integration response replaced that status"
	if got := cause.toProto(causeStats{}, stagePolicies{}).GetReason(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
