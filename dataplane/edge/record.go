package edge

import (
	"strings"
	"time"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/policy"
)

// record holds the data about a request that only the logs need. It is not created for stages without
// logging.
type record struct {
	began time.Time
	// steps holds the result and end time of each of the steps locate, authenticate and authorize that has
	// run.
	steps [authorizing + 1]struct {
		end time.Time
		v   verdict
	}
	// asked records the run of the method's Lambda authorizer: whether it ran, how long it took, its
	// verdict and the HTTP call.
	asked struct {
		done bool
		took time.Duration
		v    verdict
		call integration.Trace
	}
	backend integration.Trace
	// length is the size of the response body as it was sent.
	length int64
	// received and answered hold the start of the request body and of the uncompressed response body. They
	// are set only for methods that log data.
	received, answered integration.Excerpt
}

// observe creates q.record, which collects data for the logs, if the stage has logging enabled. It can run
// twice for a request, with different stages, if the configuration changed while the body was being read.
func (q *request) observe() {
	switch {
	case q.stage.Logs == nil:
		q.record = nil
	case q.record == nil:
		q.record = &record{began: time.Now()}
	}
}

// passed records, for the logs, the result and end time of one of the steps locate, authenticate and
// authorize.
func (r *record) passed(step int, v verdict) {
	r.steps[step].end, r.steps[step].v = time.Now(), v
}

// authorized notes that the method's authorizer has decided.
func (r *record) authorized(v verdict) {
	r.asked.done = true
	r.asked.v = v
	r.asked.took = time.Since(r.steps[authenticating].end)
}

// asking returns the trace for the call of an authorizer's function, or nil if the call is not logged.
func (q *request) asking() *integration.Trace {
	if q.record == nil {
		return nil
	}
	return &q.record.asked.call
}

// calling returns the trace for the call of the backend, or nil if the call is not logged.
func (q *request) calling() *integration.Trace {
	if q.record == nil {
		return nil
	}
	q.record.backend.Data = q.method.LogsData
	return &q.record.backend
}

// These are the indexes of the authenticate and authorize steps in the admission array. The log variables
// $context.authenticate and $context.authorize report on those steps.
const (
	authenticating = 1
	authorizing    = 2
)

// phaseValue returns a value of $context.authenticate (set only for AWS_IAM methods), a value of
// $context.authorize, or a value that describes the authorizer's result.
func (r *record) phaseValue(q *request, phase, name string) string {
	var v verdict
	var took time.Duration
	switch phase {
	case "authorizer":
		if !r.asked.done {
			return ""
		}
		v, took = r.asked.v, r.asked.took
		switch name {
		case "integrationLatency":
			return latencyOf(&r.asked.call)
		case "integrationStatus":
			return statusText(r.asked.call.Status)
		case "requestId":
			return endpointRequestID(r.asked.call.Response)
		}
	case "authenticate", "authorize":
		step := authorizing
		if phase == "authenticate" {
			if step = authenticating; q.method == nil || q.method.Auth != policy.AuthIAM {
				return ""
			}
		}
		if r.steps[step].end.IsZero() {
			return ""
		}
		v, took = r.steps[step].v, r.steps[step].end.Sub(r.steps[step-1].end)
	}
	switch name {
	case "latency":
		return milliseconds(took)
	case "status":
		if v == allowed {
			return "200"
		}
		return statusText(refusals[v].status)
	case "error":
		if v != allowed {
			return strings.TrimSuffix(refusals[v].reason+": "+q.detail(), ": ")
		}
	}
	return ""
}
