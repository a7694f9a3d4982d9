package awshttp

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/callfault"
	"github.com/posternhq/postern/internal/requestfeed"
	"github.com/posternhq/postern/internal/sched"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// mayMeetFaults reports whether the faults of the kind `calls` concern a request. They spare the requests with which Postern
// controls and checks the cluster.
func (g *Gateway) mayMeetFaults(r *http.Request, c *callInfo, to destination) bool {
	if !g.callFaults.IsActive() || isExemptFromOutages(r, c, to) {
		return false
	}
	return !strings.HasPrefix(c.userAgent, requestfeed.LoadAgent) || r.Header.Get(requestfeed.MeasuredHeader) != ""
}

// meetFaults delays an authenticated call as the faults demand, and returns the error that replaces the call, or nil. A request
// that both Postern and another server handle meets the faults once.
func (g *Gateway) meetFaults(r *http.Request, c *callInfo, call callfault.Call) *apierr.Error {
	const pollInterval = 100 * time.Millisecond
	if !c.mayMeetFaults {
		return c.injected
	}
	c.mayMeetFaults = false
	call.Account = g.accountOf(c)
	call.Region = c.region
	call.IsLoad = strings.HasPrefix(c.userAgent, requestfeed.LoadAgent)
	var delay time.Duration
	delay, c.injected = g.callFaults.Meet(call, time.Now())
	for end := time.Now().Add(delay); time.Now().Before(end) && !g.stopping(); {
		if !sched.Sleep(r.Context(), min(time.Until(end), pollInterval)) {
			break
		}
	}
	return c.injected
}

// isRefusedByFault is like meetFaults for S3 and for the services of other servers, and writes the error.
func (g *Gateway) isRefusedByFault(w http.ResponseWriter, r *http.Request, c *callInfo) bool {
	if !c.mayMeetFaults && c.injected == nil {
		return false
	}
	known := identifyForeignCall(r, c, r.URL.Query())
	if known == nil {
		return false
	}
	refusal := g.meetFaults(r, c, callfault.Call{Service: known.service, Operation: known.operation})
	if refusal != nil {
		// A client that is still sending its body would otherwise see a broken connection.
		drainBody(w, r.Body)
		g.writeForeignError(w, r, c, known, refusal)
	}
	return refusal != nil
}

// createsEdgeOptimizedAPI reports whether a request creates an API with the type EDGE, which is the default.
func createsEdgeOptimizedAPI(request proto.Message) bool {
	switch in := request.(type) {
	case *apigatewayv1.CreateRestApiRequest:
		types := in.GetEndpointConfiguration().GetTypes().GetValues()
		return len(types) == 0 || slices.Contains(types, "EDGE")
	case *apigatewayv1.ImportRestApiRequest:
		return cmp.Or(in.GetEndpointConfigurationTypes(), "EDGE") == "EDGE"
	}
	return false
}
