package awshttp

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"sync"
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

// meetFaults applies the faults to an authenticated call, and returns the error that replaces the call, or nil. A request
// that both Postern and another server handle meets the faults once.
func (g *Gateway) meetFaults(r *http.Request, c *callInfo, call callfault.Call) *apierr.Error {
	if !c.mayMeetFaults {
		return c.injected.Refusal
	}
	c.mayMeetFaults = false
	call.Account = g.accountOf(c)
	call.Region = c.region
	call.IsLoad = strings.HasPrefix(c.userAgent, requestfeed.LoadAgent)
	call.IsUncounted = requestfeed.IsUncounted(r)
	c.injected = g.callFaults.Meet(call, time.Now())
	if c.injected.DroppedBy != "" {
		g.dropDuring(r, c.injected.DroppedBy)
	}
	// AWS does not recognize an SDK's retry, so a call that times out can take effect twice. The built-in load relies on
	// the recognition to check the cluster.
	if c.injected.Delay > 0 && !call.IsLoad {
		c.invocation = ""
	}
	return c.injected.Refusal
}

// delayingWriter postpones the start of a response by the delay of the faults that its call has met.
type delayingWriter struct {
	http.ResponseWriter
	wait func()
}

func (g *Gateway) newDelayingWriter(w http.ResponseWriter, r *http.Request, c *callInfo) delayingWriter {
	const pollInterval = 100 * time.Millisecond
	return delayingWriter{w, sync.OnceFunc(func() {
		for end := time.Now().Add(c.injected.Delay); time.Now().Before(end) && !g.stopping(); {
			if !sched.Sleep(r.Context(), min(time.Until(end), pollInterval)) {
				return
			}
		}
	})}
}

func (w delayingWriter) WriteHeader(status int) {
	if status >= http.StatusOK {
		w.wait()
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w delayingWriter) Write(p []byte) (int, error) {
	w.wait()
	return w.ResponseWriter.Write(p)
}

// Unwrap lets http.ResponseController reach the connection.
func (w delayingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// isRefusedByFault is like meetFaults for S3 and for the services of other servers, and writes the error.
func (g *Gateway) isRefusedByFault(w http.ResponseWriter, r *http.Request, c *callInfo) bool {
	if !c.mayMeetFaults && c.injected.Refusal == nil {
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
