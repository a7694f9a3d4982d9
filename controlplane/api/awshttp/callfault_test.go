package awshttp

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/controlplane/callfault"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/requestfeed"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// gatewayUnder returns a Gateway in which one fault is in force.
func gatewayUnder(t *testing.T, text string, cfg Config) *Gateway {
	t.Helper()
	f, err := fault.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	stored := state.NewRecord(state.Key{Type: statev1.Type_TYPE_OUTAGE, ID: f.OutageID()}, &outagev1.StoredOutage{Outage: f.Outage()})
	store := state.New()
	store.Apply(1, []*statev1.Txn{{Puts: []*statev1.Record{stored}}})
	cfg.Conn = &services{}
	tally := outage.NewTally("", func() outage.List { return outage.List{f.Outage()} })
	cfg.CallFaults = &callfault.Injector{View: store.View, Tally: tally}
	g, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestWhomAThrottleRefuses(t *testing.T) {
	emulator := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	url := serve(t, gatewayUnder(t, "calls all throttle", Config{Forward: forwardTo(t, emulator)}))
	for name, c := range map[string]struct {
		service, agent, measured string
		want                     int
	}{
		"a user":                     {service: "apigateway", want: 429},
		"Postern's command":          {service: "apigateway", agent: "app/" + outage.ExemptApp, want: 200},
		"the setup of the load":      {service: "apigateway", agent: requestfeed.LoadAgent, want: 200},
		"the measured load":          {service: "apigateway", agent: requestfeed.LoadAgent, measured: "1", want: 429},
		"a user of another emulator": {service: "s3", want: 503},
		"a command at that emulator": {service: "s3", agent: "app/" + outage.ExemptApp, want: 200},
		"a service that AWS lacks":   {service: "new", want: 200},
	} {
		got := send(t, "GET", url+"/restapis", "", "Authorization", signature("test", "us-west-2", c.service),
			"User-Agent", c.agent, requestfeed.MeasuredHeader, c.measured)
		if got.status != c.want {
			t.Errorf("%s: got %d %s, want %d", name, got.status, got.body, c.want)
		}
	}
}

// AWS creates an edge-optimized API every 30 seconds, and any other API every 3 seconds.
func TestQuotaDependsOnTheEndpointType(t *testing.T) {
	for request, want := range map[[2]string]int{
		{"", `{}`}: 429,
		{"", `{"endpointConfiguration": {"types": ["EDGE"]}}`}:    429,
		{"", `{"endpointConfiguration": {"types": ["PRIVATE"]}}`}: 201,
		{"?mode=import", `{}`}: 429,
		{"?mode=import&endpointConfigurationTypes=PRIVATE", `{}`}: 201,
	} {
		synctest.Test(t, func(t *testing.T) {
			g := gatewayUnder(t, "calls apigateway quotas", Config{})
			for _, want := range []int{201, want} {
				w := httptest.NewRecorder()
				g.ServeHTTP(w, httptest.NewRequest("POST", "http://localhost/restapis"+request[0], strings.NewReader(request[1])))
				if w.Code != want {
					t.Errorf("%v: got %d, want %d", request, w.Code, want)
				}
				time.Sleep(4 * time.Second)
			}
		})
	}
}

func TestSlowCallDoesNotDelayAStop(t *testing.T) {
	for isStopping, want := range map[bool]time.Duration{false: time.Minute, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			g := gatewayUnder(t, "calls all slow 1m", Config{Stopping: func() bool { return isStopping }})
			began := time.Now()
			g.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "http://localhost/restapis", nil))
			if got := time.Since(began); got != want {
				t.Errorf("the call took %v of virtual time, want %v", got, want)
			}
		})
	}
}
