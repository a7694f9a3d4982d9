package application

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/evidence"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// servedCounts counts the client's requests as the APIs and load balancers saw them. The counts include the requests
// of any other client whose connections the cluster does not record.
type servedCounts struct {
	attempts, successes, failures int
	incomplete                    bool
}

// servedCounter holds what was read from the edges' feed of requests.
type servedCounter struct {
	servedCounts
	cursor []byte
	// routes holds the first few distinct requests that have succeeded.
	routes []routeFromSource
}

type routeFromSource struct {
	route
	source string
}

// readServed reads the requests that the edges have finished since the previous call.
func (a *Application) readServed(ctx context.Context) error {
	const maxRoutes = 32
	c := &a.served
	response, err := a.cfg.Admin.ReadRequests(ctx, &adminv1.ReadRequestsRequest{Cursor: c.cursor})
	if err != nil {
		return fmt.Errorf("read the edges' requests: %w", err)
	}
	c.cursor = response.GetCursor()
	c.incomplete = c.incomplete || response.GetIncomplete()
	for _, r := range response.GetRequests() {
		seen := routeFromSource{route{method: r.GetMethod(), url: r.GetUrl()}, r.GetSourceAddress()}
		a.reserves.Add(r, !a.faultBegan.IsZero())
		if !a.isOwnRequest(r) && a.calls.addRequest(r) && seen.source != a.source {
			continue
		}
		if r.GetReachedBackend() {
			c.attempts++
		}
		if !r.GetSucceeded() {
			c.failures++
			continue
		}
		c.successes++
		if seen.url != "" && len(c.routes) < maxRoutes && !slices.Contains(c.routes, seen) {
			c.routes = append(c.routes, seen)
		}
	}
	return nil
}

// isOwnRequest reports whether a served request is the one that the client's settings describe, and comes from no other
// known caller.
func (a *Application) isOwnRequest(r *adminv1.ServedRequest) bool {
	seen := route{method: r.GetMethod(), url: r.GetUrl()}
	return !a.isOtherCaller(r.GetSourceAddress()) && seen.matches(a.client().Method, a.cfg.Client.URL)
}

func (a *Application) isOtherCaller(source string) bool {
	return source != a.source && slices.ContainsFunc(a.calls.calls, func(c *call) bool { return c.port != 0 && c.source == source })
}

// reassignRequests gives other callers the requests that were taken for the client's own, because their connections were
// reported later.
func (a *Application) reassignRequests() {
	for _, r := range a.served.routes {
		if a.isOtherCaller(r.source) {
			request := &adminv1.ServedRequest{Method: r.method, Url: r.url, SourceAddress: r.source, Succeeded: true}
			a.calls.attach(servedRequest{request, time.Now()})
		}
	}
}

// addReserveDoubts adds a doubt if requests have succeeded only because something had not run out yet.
func (a *Application) addReserveDoubts(result *evidence.Result) {
	a.reserves.AddRateDoubts(result, time.Since(a.opened))
	a.reserves.AddFaultDoubts(result)
}
