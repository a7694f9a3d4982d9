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
	// phases holds the result and end time of each phase that has run.
	phases [numPhases]struct {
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

// endStep records the result and end time of a step as those of its phase.
func (r *record) endStep(step int, v verdict) {
	var phase int
	switch {
	case step > stepAuthorize:
		return
	case step > stepAuthenticate:
		phase = authorizing
	case step == stepAuthenticate:
		phase = authenticating
	default:
		phase = routing
	}
	r.phases[phase].end = time.Now()
	r.phases[phase].v = v
}

// authorized notes that the method's authorizer has decided.
func (r *record) authorized(v verdict) {
	r.asked.done = true
	r.asked.v = v
	r.asked.took = time.Since(r.phases[authenticating].end)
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

// These are the phases of a decision. The log variables $context.authenticate and $context.authorize report on them.
const (
	routing = iota
	authenticating
	authorizing

	numPhases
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
		if r.phases[step].end.IsZero() {
			return ""
		}
		v, took = r.phases[step].v, r.phases[step].end.Sub(r.phases[step-1].end)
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
