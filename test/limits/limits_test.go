// Package limits checks how many requests all edges together admit under one rate limit and one quota. It uses the real
// control plane records and snapshots, and the edges' real tables and meters. Time is simulated, and the test sets the
// latency of messages.
package limits

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway"
	"github.com/posternhq/postern/controlplane/snapshot"
	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/usage"
	"github.com/posternhq/postern/internal/aws/quota"
	"github.com/posternhq/postern/internal/delivery"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	"github.com/posternhq/postern/test/servicetest"
)

const (
	step = 5 * time.Millisecond
	// way is how long a message takes from an edge to the log, or back.
	way       = 25 * time.Millisecond
	roundTrip = 2*way + step
	value     = "the value of the only key"
	stageName = "prod"
)

// world is a control plane with some edges.
type world struct {
	*testing.T
	now     time.Time
	cfg     service.Config
	api     apigatewayv1.ApiGatewayServer
	builder *snapshot.Builder
	edges   []*edge
	later   map[time.Time][]func()
	id      string // the API's ID
	plan    string
	key     string
}

type edge struct {
	usage.Meter
	table *compile.Table
	sent  *edgev1.Usage
	cut   bool // the edge can neither send nor receive messages
	later []delivery.Update
}

func must[T any](answer T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		return servicetest.Must(t, answer, err)
	}
}

func newWorld(t *testing.T, edges int, limit int32) *world {
	w := &world{T: t, now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), later: map[time.Time][]func(){}}
	w.cfg = service.Config{Cluster: servicetest.NewCluster(), Keyring: servicetest.Keyring(t), Now: func() time.Time { return w.now }}.WithDefaults()
	w.api, w.builder = apigateway.New(w.cfg), snapshot.NewBuilder(snapshot.Config{})
	ctx := t.Context()
	api := must(w.api.CreateRestApi(ctx, &apigatewayv1.CreateRestApiRequest{Name: new("a")}))(t)
	w.id = api.GetId()
	must(w.api.PutMethod(ctx, &apigatewayv1.PutMethodRequest{RestApiId: w.id, ResourceId: api.GetRootResourceId(), HttpMethod: "GET", AuthorizationType: new("NONE"), ApiKeyRequired: new(true)}))(t)
	must(w.api.PutIntegration(ctx, &apigatewayv1.PutIntegrationRequest{RestApiId: w.id, ResourceId: api.GetRootResourceId(), ResourceMethod: "GET", Type: new("MOCK")}))(t)
	must(w.api.CreateDeployment(ctx, &apigatewayv1.CreateDeploymentRequest{RestApiId: w.id, StageName: new(stageName)}))(t)
	w.key = must(w.api.CreateApiKey(ctx, &apigatewayv1.CreateApiKeyRequest{Value: new(value), Enabled: new(true)}))(t).GetId()
	w.plan = must(w.api.CreateUsagePlan(ctx, &apigatewayv1.CreateUsagePlanRequest{
		Name: new("p"), ApiStages: []*apigatewayv1.ApiStage{{ApiId: &w.id, Stage: new(stageName)}},
		Quota: &apigatewayv1.QuotaSettings{Limit: &limit, Period: new(quota.Day)},
	}))(t).GetId()
	must(w.api.CreateUsagePlanKey(ctx, &apigatewayv1.CreateUsagePlanKeyRequest{UsagePlanId: w.plan, KeyId: &w.key, KeyType: new("API_KEY")}))(t)
	for range edges {
		e := &edge{}
		if err := e.Open(nil, "", nil); err != nil {
			t.Fatal(err)
		}
		if err := e.Share(edges); err != nil {
			t.Fatal(err)
		}
		w.edges = append(w.edges, e)
	}
	w.publish()
	return w
}

// publish sends the newest version to the edges. Edges that are cut off receive it later.
func (w *world) publish() {
	changed, removed, full := w.builder.Update(w.cfg.Cluster.StaleView())
	update := delivery.Update{Index: w.cfg.Cluster.StaleView().Index(), Full: full, Removed: removed}
	for _, r := range changed {
		update.Changed = append(update.Changed, delivery.Resource{Name: r.Name, Body: r.Body})
	}
	for _, e := range w.edges {
		if e.later = append(e.later, update); e.cut {
			continue
		}
		for _, update := range e.later {
			table, rejected := compile.Compile(e.table, update)
			if len(rejected) > 0 {
				w.Fatalf("rejected: %v", rejected)
			}
			e.table = table
		}
		e.later = nil
	}
}

func (w *world) after(d time.Duration, do func()) {
	w.later[w.now.Add(d)] = append(w.later[w.now.Add(d)], do)
}

// tick advances time by one step, during which reports are in transit.
func (w *world) tick() {
	w.now = w.now.Add(step)
	for _, do := range w.later[w.now] {
		do()
	}
	delete(w.later, w.now)
	for i, e := range w.edges {
		u := e.Report(w.now)
		if u == nil || u == e.sent || e.cut {
			continue
		}
		e.sent = u
		w.after(way, func() {
			if err := apigateway.RecordUsage(context.Background(), w.cfg, []*clusterv1.EdgeUsage{{Edge: fmt.Sprint("e", i), Usage: u}}); err != nil {
				w.Fatal(err)
			}
			w.after(way, func() {
				w.publish()
				e.Recorded(u.GetRun(), u.GetSequence())
			})
		})
	}
}

// call reports whether an edge admits the client's request under its quota.
func (w *world) call(e *edge) bool {
	c, ok := e.table.Client(e.table.API(w.id).Stage(stageName), value)
	if !ok {
		w.Fatal("the edge does not know the key")
	}
	return e.Take(usage.Client{Plan: c.Plan.ID, Key: c.KeyID}, c.Plan.Quota, c.Use, w.now)
}

// Together, the edges admit at least the quota. They exceed it by at most the requests of two round trips to the
// control plane: one for a report in flight and one for the next report.
func TestQuotaOfAllEdges(t *testing.T) {
	for _, c := range []struct {
		edges int
		limit int32
		calls int // in each step
	}{
		{1, 100, 1}, {2, 1, 1}, {2, 10, 1}, {2, 20_000, 20}, {10, 10, 1}, {10, 30, 3}, {10, 20_000, 20}, {10, 300, 1},
	} {
		t.Run(fmt.Sprintf("%d edges, %d calls", c.edges, c.limit), func(t *testing.T) {
			w := newWorld(t, c.edges, c.limit)
			random := rand.New(rand.NewPCG(1, uint64(c.limit)))
			passed, tried := 0, 0
			for tried < 2*int(c.limit)+200*c.calls {
				for range c.calls {
					tried++
					if w.call(w.edges[random.IntN(c.edges)]) {
						passed++
					}
				}
				w.tick()
			}
			bound := int(c.limit) + c.calls*int(2*roundTrip/step+1)
			if c.edges == 1 {
				bound = int(c.limit)
			}
			t.Logf("%d passed of %d", passed, tried)
			if passed < int(c.limit) || passed > bound {
				t.Errorf("%d calls passed, want %d to %d", passed, c.limit, bound)
			}
			for range int(3 * time.Second / step) {
				w.tick()
			}
			day := w.now.Format(time.DateOnly)
			u := must(w.api.GetUsage(t.Context(), &apigatewayv1.GetUsageRequest{UsagePlanId: w.plan, StartDate: &day, EndDate: &day}))(t)
			if counts := u.GetValues()[w.key].GetDays()[0].GetCounts(); counts[0] != int64(passed) || counts[1] != 0 {
				t.Errorf("GetUsage shows %v, and %d passed", counts, passed)
			}
		})
	}
}

// An edge that is cut off knows only its own requests. They count toward the quota when the edge reconnects.
func TestQuotaOfAnEdgeThatIsCutOff(t *testing.T) {
	const limit = 100
	w := newWorld(t, 2, limit)
	use := func(e *edge, most int) (passed int) {
		for passed < most && w.call(e) {
			passed++
			w.tick()
		}
		return passed
	}
	settle := func() {
		for range int(3 * time.Second / step) {
			w.tick()
		}
	}
	lost, other := w.edges[0], w.edges[1]
	use(lost, 30)
	settle()
	lost.cut = true
	if n := use(other, 2*limit); n < limit-30 || n > limit-30+int(2*roundTrip/step) {
		t.Errorf("the other edge let %d calls pass after 30", n)
	}
	if n := use(lost, 2*limit); n != limit-30 {
		t.Errorf("the edge that is cut off let %d calls pass after its 30", n)
	}
	lost.cut = false
	settle()
	day := w.now.Format(time.DateOnly)
	u := must(w.api.GetUsage(t.Context(), &apigatewayv1.GetUsageRequest{UsagePlanId: w.plan, StartDate: &day, EndDate: &day}))(t)
	if used := u.GetValues()[w.key].GetDays()[0].GetCounts()[0]; used < 2*limit-30 {
		t.Errorf("%d calls are recorded, want those of both edges", used)
	}
	must(w.api.UpdateUsage(t.Context(), &apigatewayv1.UpdateUsageRequest{UsagePlanId: w.plan, KeyId: w.key, PatchOperations: []*awsv1.PatchOperation{
		{Op: new("replace"), Path: new("/remaining"), Value: new("5")},
	}}))(t)
	w.publish()
	if n := use(lost, limit); n < 5 || n > 5+int(2*roundTrip/step) {
		t.Errorf("%d calls passed after 5 were granted", n)
	}
}

// For any burst size, the edges admit at most the rate plus the burst, or plus one request per edge if that is more.
func TestRateOfAllEdges(t *testing.T) {
	for _, edges := range []int{2, 10} {
		for _, limit := range []usage.Limit{{Rate: 100, Burst: 50}, {Rate: 3, Burst: 1}, {Rate: 1000, Burst: 7}} {
			now := time.Unix(1700000000, 0)
			all := make([]usage.Throttles, edges)
			for i := range all {
				all[i].Share(edges)
			}
			random := rand.New(rand.NewPCG(1, uint64(edges)))
			const seconds = 60
			passed := 0
			for range seconds * 5000 {
				if all[random.IntN(edges)].Allow("api/stage/plan/key", limit, now) {
					passed++
				}
				now = now.Add(time.Second / 5000)
			}
			least := limit.Rate * seconds * 0.99
			if limit.Burst < edges {
				// An edge whose bucket holds only one request loses the capacity that it could have used between two
				// requests.
				least = limit.Rate * seconds * 0.8
			}
			most := limit.Rate*seconds + float64(max(limit.Burst, edges))
			t.Logf("%d edges, %v: %d passed", edges, limit, passed)
			if float64(passed) < least || float64(passed) > most {
				t.Errorf("%d edges, %v: %d calls passed in a minute, want %.0f to %.0f", edges, limit, passed, least, most)
			}
		}
	}
}
