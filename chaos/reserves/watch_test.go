package reserves

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/vpc/flow"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type served = adminv1.ServedRequest

// cluster is a feed of requests whose caches obey checks.
type cluster struct {
	adminv1.AdminClient
	err        error
	incomplete bool
	// broken is true if a request fails without its cache.
	broken bool
	// Each flow has the same trace.
	flows    flow.Record
	flowsErr error
	trace    *adminv1.ExplainConnectionResponse

	mu       sync.Mutex
	requests []*served
	checked  []string
}

func (c *cluster) ReadRequests(_ context.Context, r *adminv1.ReadRequestsRequest, _ ...grpc.CallOption) (*adminv1.ReadRequestsResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	response := &adminv1.ReadRequestsResponse{Requests: c.requests, Incomplete: c.incomplete}
	c.requests = nil
	c.checked = r.GetCacheCheck().GetStages()
	return response, c.err
}

// serve records a request to a stage, unless the template is nil. The request succeeds unless the template has a class.
func (c *cluster) serve(stage string, template *served) {
	if template == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r := proto.CloneOf(template)
	r.Stage = stage
	r.Url = "https://" + stage
	if r.Class != "" {
		c.requests = append(c.requests, r)
		return
	}
	r.Class = string(requestclass.Served)
	r.Succeeded = true
	if slices.Contains(c.checked, stage) {
		switch {
		case c.broken && r.FromCache:
			r.FailedWithout = requestclass.DoubtStageCache
		case c.broken && r.AuthorizerCached:
			r.FailedWithout = requestclass.DoubtAuthorizerCache
		}
		r.Succeeded = r.FailedWithout == ""
		r.FromCache = false
		r.AuthorizerCached = false
	}
	c.requests = append(c.requests, r)
}

func TestWatch(t *testing.T) {
	gate := &served{FromGate: true}
	mock := &served{FromGate: true, SelfContained: true}
	burst := &served{UsedBurst: true, RateLimit: new(1.0)}
	cached := &served{FromCache: true}
	authorized := &served{AuthorizerCached: true, Canary: true}
	for name, test := range map[string]struct {
		// The request outer is judged, and causes inner. Another client sends other to the same method as inner.
		outer, inner, other *served
		cluster             *cluster
		isRollout           bool
		want                string
	}{
		"no reserve":                  {gate, &served{}, nil, &cluster{}, false, ""},
		"a burst":                     {gate, burst, nil, &cluster{}, false, "burst"},
		"a small quota":               {gate, &served{QuotaLeft: new(int64(500))}, nil, &cluster{}, false, "quota"},
		"a large quota":               {gate, &served{QuotaLeft: new(int64(1e6))}, nil, &cluster{}, false, ""},
		"a healthy cache":             {gate, cached, nil, &cluster{}, false, ""},
		"a broken backend":            {gate, cached, nil, &cluster{broken: true}, false, "stage-cache"},
		"a broken authorizer":         {gate, authorized, nil, &cluster{broken: true}, false, "authorizer-cache"},
		"another client's burst":      {gate, nil, burst, &cluster{}, false, ""},
		"another client's cache":      {gate, nil, cached, &cluster{broken: true}, false, ""},
		"a shared burst":              {gate, burst, burst, &cluster{}, false, "burst"},
		"another gate":                {gate, &served{UsedBurst: true, FromGate: true}, nil, &cluster{}, false, ""},
		"a mock":                      {mock, burst, nil, &cluster{incomplete: true}, false, ""},
		"an error beside a mock":      {mock, &served{Class: "failed"}, nil, &cluster{}, false, ""},
		"a silent edge":               {gate, nil, nil, &cluster{incomplete: true}, false, DoubtUnseen},
		"a silent node":               {gate, nil, nil, &cluster{err: status.Error(codes.Unavailable, "")}, false, DoubtUnseen},
		"no permission":               {gate, burst, nil, &cluster{err: status.Error(codes.PermissionDenied, "")}, false, ""},
		"a rollout's burst":           {burst, nil, nil, &cluster{}, true, "burst"},
		"a burst behind a rollout":    {gate, burst, nil, &cluster{}, true, "burst"},
		"a rollout of mocks":          {mock, nil, burst, &cluster{}, true, ""},
		"a healthy canary authorizer": {authorized, nil, nil, &cluster{}, true, ""},
		"a broken canary authorizer":  {authorized, nil, nil, &cluster{broken: true}, true, "authorizer-cache"},
		"the old deployment's cache":  {cached, nil, nil, &cluster{}, true, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			c := test.cluster
			send := func(context.Context) {
				c.serve("outer/prod", test.outer)
				c.serve("inner/prod", test.inner)
			}
			go func() {
				for sched.Sleep(ctx, 100*time.Millisecond) {
					c.serve("inner/prod", test.other)
				}
			}()
			cfg := Config{Admin: c, Host: "outer", SendUncached: send, ErrorLimit: new(0.0)}
			if test.isRollout {
				cfg = Config{Admin: c, Stage: "outer/prod"}
			}
			w := Start(ctx, cfg)
			for i := range 30 {
				if test.isRollout && i == 10 {
					w.CheckCaches(ctx)
				}
				send(ctx)
				time.Sleep(100 * time.Millisecond)
			}
			var result evidence.Result
			w.Conclude(ctx, &result)
			if got := strings.Join(result.OpenDoubts(), ","); got != test.want {
				t.Errorf("%s: got the doubts %+v, want %q", name, result.Doubts, test.want)
			}
			if c.err != nil && len(result.Doubts)+len(result.Scope) == 0 {
				t.Errorf("%s: the result does not mention the unread feed", name)
			}
		})
	}
}

func TestLedgerOfSweep(t *testing.T) {
	for duringFault, want := range map[bool]string{false: "burst", true: "burst,stage-cache"} {
		var l Ledger
		l.Add(&served{Stage: "a/prod", Class: "failed", ErrorStatus: 503, Count: 1000}, duringFault)
		l.Add(&served{Stage: "a/prod", Succeeded: true, RateLimit: new(5.0), Count: 1000}, false)
		l.Add(&served{Stage: "a/prod", Url: "b", Succeeded: true, RateLimit: new(1.0), UsedBurst: true, FromCache: true, Count: 9}, duringFault)
		var result evidence.Result
		l.AddRateDoubts(&result, time.Minute)
		l.AddFaultDoubts(&result)
		if got := strings.Join(result.OpenDoubts(), ","); got != want {
			t.Errorf("during a fault: %t: got the doubts %q, want %q", duringFault, got, want)
		}
	}
}
