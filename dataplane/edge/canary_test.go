package edge

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/compile"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const allowPets = `{"Sid":"Pets","Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"*"}`

var canaryQuery = &edgev1.CanaryQuery{ApiId: privateAPI, Stage: "prod"}

// withCanary returns a world whose private stage has a canary, and that canary.
func withCanary(percent float64) (*world, *edgev1.Stage) {
	w := newWorld()
	w.stages[0].Policy = `{"Statement":` + allowPets + `}`
	canary := proto.CloneOf(w.stages[0])
	canary.DeploymentId = "dep003"
	w.stages[0].Canary = &edgev1.Canary{PercentTraffic: percent, Stage: canary}
	return w, canary
}

func getPets(e *Edge) {
	serveFrom(e, viaA, httptest.NewRequest(http.MethodGet, "https://"+privateHost+"/prod/pets", nil))
}

func TestCanaryCauses(t *testing.T) {
	const denyAll = `{"Sid":"Nobody","Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}`
	mappedTo200 := func(status int) func(_, c *edgev1.Stage) {
		backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(backend.Close)
		return func(_, c *edgev1.Stage) {
			c.Routes[1].Method = mock(200)
			integration := c.Routes[1].Method.MethodIntegration
			integration.Type = new("HTTP")
			integration.HttpMethod = new("GET")
			integration.Uri = &backend.URL
		}
	}
	narrowed := strings.Replace(allowPets, `"Resource":"*"`, `"Resource":"arn:aws:execute-api:*:*:*/*/POST/*"`, 1)
	for _, tt := range []struct {
		name   string
		change func(stage, canary *edgev1.Stage)
		route  *edgev1.RouteCounts
		// These are the expected texts of the cause's statements.
		deniedBy, wasAllowedBy, changedTo string
	}{
		{
			name:   "unchanged",
			change: func(_, _ *edgev1.Stage) {},
			route:  &edgev1.RouteCounts{Route: "GET /pets", Requests: 2},
		},
		{
			name:     "explicit deny",
			change:   func(_, c *edgev1.Stage) { c.Policy = `{"Statement":[` + allowPets + `,` + denyAll + `]}` },
			route:    &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Denied: 2, NewlyDenied: 2},
			deniedBy: denyAll,
		},
		{
			name:         "implicit deny",
			change:       func(_, c *edgev1.Stage) { c.Policy = `{"Statement":[` + narrowed + `]}` },
			route:        &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Denied: 2, NewlyDenied: 2},
			wasAllowedBy: allowPets,
			changedTo:    narrowed,
		},
		{
			name: "denied by both",
			change: func(s, c *edgev1.Stage) {
				s.Policy = `{"Statement":` + narrowed + `}`
				c.Policy = `{"Statement":` + denyAll + `}`
			},
			route:    &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Denied: 2},
			deniedBy: denyAll,
		},
		{
			name:   "removed method",
			change: func(_, c *edgev1.Stage) { c.Routes = c.Routes[:1] },
			route:  &edgev1.RouteCounts{Requests: 2, Denied: 2},
		},
		{
			name: "a denial with the status 500",
			change: func(_, c *edgev1.Stage) {
				c.Routes = c.Routes[:1]
				c.GatewayResponses = append(c.GatewayResponses, gatewayResponse("DEFAULT_4XX", "500", "{}"))
			},
			route: &edgev1.RouteCounts{Requests: 2, Failed: 2},
		},
		{
			name: "a denial with the status 200",
			change: func(_, c *edgev1.Stage) {
				c.Routes = c.Routes[:1]
				c.GatewayResponses = append(c.GatewayResponses, gatewayResponse("DEFAULT_4XX", "200", "{}"))
			},
			route: &edgev1.RouteCounts{Requests: 2, Denied: 2, Masked: 2},
		},
		{
			name:   "the backend's 403",
			change: func(_, c *edgev1.Stage) { c.Routes[1].Method = mock(403) },
			route:  &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Denied: 2},
		},
		{
			name:   "the backend's 404",
			change: func(_, c *edgev1.Stage) { c.Routes[1].Method = mock(404) },
			route:  &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Rejected: 2},
		},
		{
			name:   "a redirect",
			change: func(_, c *edgev1.Stage) { c.Routes[1].Method = mock(302) },
			route:  &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Redirected: 2},
		},
		{
			name:   "the backend's 500, mapped to 200",
			change: mappedTo200(500),
			route:  &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Failed: 2, Masked: 2},
		},
		{
			name:   "the backend's 403, mapped to 200",
			change: mappedTo200(403),
			route:  &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Denied: 2, Masked: 2},
		},
		{
			name:   "the backend's 404, mapped to 200",
			change: mappedTo200(404),
			route:  &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Rejected: 2, Masked: 2},
		},
		{
			name:   "the backend's 503",
			change: func(_, c *edgev1.Stage) { c.Routes[1].Method = mock(503) },
			route:  &edgev1.RouteCounts{Route: "GET /pets", Requests: 2, Failed: 2},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w, canary := withCanary(100)
			tt.change(w.stages[0], canary)
			e := w.edge(t)
			getPets(e)
			getPets(e)
			counts := e.CanaryCounts(canaryQuery)
			if _, changed := counts.ChangedRoutes["GET /pets"]; changed == (tt.name == "unchanged") {
				t.Errorf("got the changed methods %v", counts.ChangedRoutes)
			}
			tt.route.StageRoute = "GET /pets"
			tt.route.CanaryRoute = tt.route.Route
			got := counts.GetCanary()
			if len(got.Routes) != 1 || !proto.Equal(got.Routes[0], tt.route) || got.Pending != 0 {
				t.Fatalf("got %v, want the route %v", got, tt.route)
			}
			if tt.name == "unchanged" {
				return
			}
			if len(got.Causes) != 1 {
				t.Fatalf("got the causes %v, want one", got.Causes)
			}
			c := got.Causes[0]
			if c.Requests != 2 || c.Example.GetPath() != "/prod/pets" || c.DeniedBy.GetText() != tt.deniedBy ||
				c.WasAllowedBy.GetText() != tt.wasAllowedBy || c.ChangedTo.GetText() != tt.changedTo {
				t.Errorf("got the cause %v", c)
			}
		})
	}
}

// The counts survive unrelated changes of the configuration, and start from zero for a new percentage.
func TestCanaryCountsBelongToOneSplit(t *testing.T) {
	w, _ := withCanary(50)
	e := w.edge(t)
	reinstall := func(index uint64) {
		table, _ := compile.Compile(nil, w.update(t, index))
		e.Install(table)
	}
	requests := func(d *edgev1.DeploymentCounts) (n uint64) {
		for _, r := range d.GetRoutes() {
			n += r.Requests
		}
		return n
	}
	for range 100 {
		getPets(e)
	}
	reinstall(10)
	got := e.CanaryCounts(canaryQuery)
	if stage, canary := requests(got.Stage), requests(got.Canary); stage == 0 || canary == 0 || stage+canary != 100 {
		t.Errorf("100 requests were counted as %v", got)
	}
	w.stages[0].Canary.PercentTraffic = 60
	reinstall(11)
	if got := e.CanaryCounts(canaryQuery); got.PercentTraffic != 60 || requests(got.Stage)+requests(got.Canary) != 0 {
		t.Errorf("after a new percentage: %v", got)
	}
	w.stages[0].Canary = nil
	reinstall(12)
	getPets(e)
	if got := e.CanaryCounts(canaryQuery); !proto.Equal(got, &edgev1.CanaryCounts{DeploymentId: "dep001"}) ||
		len(e.canaries.bySplit) != 0 {
		t.Errorf("without a canary: %v, and %d tallies", got, len(e.canaries.bySplit))
	}
}
