package edge

import (
	"strings"
	"time"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/policy"
)

// logRecord holds the data about a request that only the logs need. It is not created for stages without
// logging.
type logRecord struct {
	began time.Time
	// phases holds the result and end time of each phase that has run.
	phases [numPhases]struct {
		end time.Time
		v   verdict
	}
	// authorizer records the run of the method's Lambda authorizer: whether it ran, how long it took, its
	// verdict and the HTTP call.
	authorizer struct {
		done bool
		took time.Duration
		v    verdict
		call integration.Trace
	}
	backend integration.Trace
	// length is the size of the response body as it was sent.
	length int64
	// requestBody and responseBody hold the start of the request body and of the uncompressed response body. They
	// are set only for methods that log data.
	requestBody, responseBody integration.Excerpt
}

// initLogRecord creates q.record, which collects data for the logs, if the stage has logging enabled. It can run
// twice for a request, with different stages, if the configuration changed while the body was being read.
func (q *request) initLogRecord() {
	switch {
	case q.stage.Logs == nil:
		q.record = nil
	case q.record == nil:
		q.record = &logRecord{began: time.Now()}
	}
}

// endStep records the result and end time of a step as those of its phase.
func (r *logRecord) endStep(step int, v verdict) {
	var phase int
	switch {
	case step > stepAuthorize:
		return
	case step > stepAuthenticate:
		phase = phaseAuthorize
	case step == stepAuthenticate:
		phase = phaseAuthenticate
	default:
		phase = phaseRoute
	}
	r.phases[phase].end = time.Now()
	r.phases[phase].v = v
}

// endAuthorizer notes that the method's authorizer has decided.
func (r *logRecord) endAuthorizer(v verdict) {
	r.authorizer.done = true
	r.authorizer.v = v
	r.authorizer.took = time.Since(r.phases[phaseAuthenticate].end)
}

// authorizerTrace returns the trace for the call of an authorizer's function, or nil if the call is not logged.
func (q *request) authorizerTrace() *integration.Trace {
	if q.record == nil {
		return nil
	}
	return &q.record.authorizer.call
}

// backendTrace returns the trace for the call of the backend, or nil if the call is not logged.
func (q *request) backendTrace() *integration.Trace {
	if q.record == nil {
		return nil
	}
	q.record.backend.Data = q.method.LogsData
	return &q.record.backend
}

// These are the phases of a decision. The log variables $context.authenticate and $context.authorize report on them.
const (
	phaseRoute = iota
	phaseAuthenticate
	phaseAuthorize

	numPhases
)

// phaseContextValue returns a value of $context.authenticate (set only for AWS_IAM methods), a value of
// $context.authorize, or a value that describes the authorizer's result.
func (r *logRecord) phaseContextValue(q *request, phase, name string) string {
	var v verdict
	var took time.Duration
	switch phase {
	case "authorizer":
		if !r.authorizer.done {
			return ""
		}
		v, took = r.authorizer.v, r.authorizer.took
		switch name {
		case "integrationLatency":
			return formatLatency(&r.authorizer.call)
		case "integrationStatus":
			return formatStatus(r.authorizer.call.Status)
		case "requestId":
			return endpointRequestID(r.authorizer.call.Response)
		}
	case "authenticate", "authorize":
		step := phaseAuthorize
		if phase == "authenticate" {
			if step = phaseAuthenticate; q.method == nil || q.method.Auth != policy.AuthIAM {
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
		return formatMillis(took)
	case "status":
		if v == allowed {
			return "200"
		}
		return formatStatus(refusals[v].status)
	case "error":
		if v != allowed {
			return strings.TrimSuffix(refusals[v].reason+": "+q.refusalDetail(), ": ")
		}
	}
	return ""
}
