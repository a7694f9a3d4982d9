package edge

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/requestclass"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// callIntegration calls the method's integration, which writes the response. If the call fails before a response is
// written, the returned verdict says why.
func callIntegration(e *Edge, q *request, r *http.Request) verdict {
	if q.out.reporter != nil {
		delete(r.Header, requestclass.Header)
	}
	if v := e.buildIntegrationCall(q, r); v != allowed {
		return v
	}
	if q.method.Integration.Streams {
		q.out.beforeWrite = func() { e.stallWhileDown(q, r) }
	}
	fault, err := e.serveWithCompression(q)
	if e.cfg.OnCall != nil && q.outgoing.Sent {
		e.cfg.OnCall(q.integrationCall(fault, err))
	}
	if q.outgoing.Input.Damaged {
		e.warnCorruptedBody(q)
	}
	if fault == integration.None {
		return allowed
	}
	q.integrationFailed = fault == integration.Timeout || fault == integration.Network || fault == integration.Misconfigured
	if err != nil {
		q.reason = err.Error()
		e.shared.shortages.Report(err)
		q.functionError, _ = errors.AsType[*mapping.FunctionError](err)
	}
	if fault == integration.Aborted || q.out.wrote {
		if fault != integration.Aborted {
			e.reportFailure(q, q.verdictForFault(fault))
		}
		e.log.LogAttrs(r.Context(), slog.LevelDebug, "response aborted", slog.String("api_id", q.api.ID),
			slog.String("stage", q.stage.Name), slog.String("request_id", q.requestID), slog.String("reason", q.reason))
		// The response has already begun. Abort the connection, so that the client does not mistake the
		// truncated body for a complete one.
		resetUnframed(&q.out, r)
		panic(http.ErrAbortHandler)
	}
	// The call may have failed after some of the backend's headers were mapped.
	maps.DeleteFunc(q.out.Header(), func(name string, _ []string) bool { return !perRequestHeaders[name] })
	delete(q.out.Header(), "X-Amzn-Trace-Id")
	return q.verdictForFault(fault)
}

// resetUnframed resets the connection of an HTTP/1.0 client. That version has no chunks, so an orderly close would
// complete a response without a length.
func resetUnframed(w http.ResponseWriter, r *http.Request) {
	if r.ProtoAtLeast(1, 1) {
		return
	}
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		netx.Reset(conn)
	}
}

// previewIntegration decides as callIntegration does, up to the point where a request would be sent. It stores that
// request in the probe.
func previewIntegration(e *Edge, q *request, r *http.Request) verdict {
	if v := e.buildIntegrationCall(q, r); v != allowed {
		return v
	}
	p := q.probe
	if c := q.cache.plan; c != nil {
		if response := e.cachedResponse(q, c.Key(&q.outgoing.Input)); response != nil {
			p.cached = true
			q.out.WriteHeader(response.Status)
			return allowed
		}
	}
	backend, fault, err := e.cfg.Backends.DryRun(&q.out, &q.outgoing, p.backendStatus)
	p.backend = backend
	missing := q.missingDryRunInput(r)
	if backend != nil {
		backend.Incomplete = missing != ""
	}
	dependsOnMissing := missing != "" && (integration.IsMappingFault(fault, err) || fault == integration.None && backend == nil)
	if dependsOnMissing && q.method.Integration.CanRespond(q.snapshot.Strict()) != nil {
		// No input could make the request succeed.
		dependsOnMissing = false
		fault = integration.Misconfigured
		err = q.method.Integration.CanRespond(q.snapshot.Strict())
	}
	switch {
	case dependsOnMissing:
		p.unchecked = "the result of the integration's mappings depends on " + missing
		if err == nil && q.out.status >= http.StatusInternalServerError {
			err = errors.New("the response is a server error")
		}
		if err != nil {
			p.reason = hopv1.Reason_REASON_MAPPINGS_FAIL
			p.unchecked = "the integration's mappings fail without " + missing + ": " + err.Error()
		}
		// Discard the status that the mappings have produced without that input.
		q.out.wrote = false
	case fault != integration.None:
		if err != nil {
			q.reason = err.Error()
		}
		if stop, ok := errors.AsType[*integration.OutageError](err); ok {
			p.noteStoppingFault(stop.Fault)
		}
		return q.verdictForFault(fault)
	}
	if p.backendFailure != allowed {
		return p.backendFailure
	}
	return q.previewFunctionOutages()
}

// missingDryRunInput names an input of the integration's mappings that a dry run lacks. It returns "" if there is none.
func (q *request) missingDryRunInput(r *http.Request) string {
	switch {
	case q.probe.bodyUnknown && q.method.Integration.ReadsBody(r.Header.Get("Content-Type")):
		return "the request's body"
	case q.probe.readAuthorizerContext:
		return "the authorizer's context"
	}
	return ""
}

// buildIntegrationCall fills in q.outgoing.
func (e *Edge) buildIntegrationCall(q *request, r *http.Request) verdict {
	q.publicListeners = e.cfg.PublicAddr
	q.outgoing = integration.Call{
		Request:     r,
		Body:        q.body,
		Turns:       &q.turns,
		Integration: q.method.Integration,
		APIID:       q.stage.APIID,
		Input:       integration.InputOf(r),
		Servers:     q,
		Dispatcher:  q,
		Certificate: q.stage.ClientCertificate,
		Trace:       q.backendTrace(),
	}
	if q.method.Integration.Streams && q.api.Type == "EDGE" {
		q.outgoing.IdleTimeout = integration.EdgeOptimizedIdleTimeout
	}
	if q.record != nil && q.method.LogsData {
		q.record.requestBody = integration.ReadExcerpt(q.body.Open())
	}
	q.outgoing.Input.Path = &q.params
	q.outgoing.Input.Context = q
	q.outgoing.Input.Strict = q.snapshot.Strict()
	q.outgoing.Input.Authorizer = q.authorization.Event(q.authorizerLatency)
	q.outgoing.Input.Spelling = q
	header := q.out.Header()
	switch {
	case q.method.Integration.Calls(), q.method.Integration.Transforms() && (q.record != nil || q.cache.plan != nil):
		q.addForwardedHeaders(r)
	case q.method.Integration.Transforms():
		// Add X-Forwarded-For and the gateway's other headers lazily, when a template first asks for one.
		// Few templates read them.
		q.outgoing.Input.Late = q
	}
	if q.method.Integration.Calls() {
		q.outgoing.TraceID = traceID(r, q.time)
		if q.method.Integration.Traced() {
			header["X-Amzn-Trace-Id"] = []string{q.outgoing.TraceID}
		}
	}
	if q.method.Integration.Function() {
		q.outgoing.Function = integration.Function{
			ReachedLimit: &q.functionLimit,
			Endpoints:    q.snapshot.Settings().Functions,
			SourceARN:    q.methodARN(),
			Permission:   q.method.IntegrationPermission,
			Caller:       q,
			RequestID:    q.requestID,
			APIID:        q.stage.APIID,
			TraceID:      q.outgoing.TraceID,
			Time:         q.time,
			Trace:        q.outgoing.Trace,
			Outages:      q.snapshot.Outages(),
			Tally:        e.cfg.Tally.For(r),
		}
	}
	if q.method.Integration.Service != nil {
		q.outgoing.Origin = q.serviceCallOrigin()
	}
	if id := q.method.Integration.Link; id != "" {
		var err error
		q.outgoing.EdgePort = e.cfg.Port
		q.outgoing.MetZones = q.metZones()
		if q.outgoing.Balancer, err = q.snapshot.Balancer(q.api.Account, q.api.Region, id, q.method.Integration.Target); err != nil {
			q.reason = err.Error()
			if e.cfg.Headers {
				// Tell the client why the VPC link failed. The reason is not confidential, and AWS's
				// response does not explain the failure.
				header["x-postern-warning"] = []string{q.reason}
			}
			delete(header, "X-Amzn-Trace-Id")
			return misconfigured
		}
	}
	return allowed
}

// serviceCallOrigin describes the request to the node that calls an AWS service for it.
func (q *request) serviceCallOrigin() *integration.Origin {
	origin := &integration.Origin{
		Account:      q.api.Account,
		Region:       q.api.Region,
		Stage:        q.stage.Name,
		DeploymentID: q.stage.DeploymentID,
	}
	if q.caller != nil && q.method.Auth == policy.AuthIAM {
		origin.AccessKeyID = q.caller.AccessKeyID
	}
	return origin
}

// serveWithCompression calls the backend, and compresses its response if the API is configured to.
func (e *Edge) serveWithCompression(q *request) (integration.Fault, error) {
	w := &q.out
	minimum := q.stage.MinimumCompressionSize
	coding := encodingIdentity
	if minimum >= 0 && q.httpRequest.Method != http.MethodHead && !q.method.Integration.Streams {
		coding = negotiateEncoding(q.httpRequest.Header["Accept-Encoding"])
	}
	if coding == encodingIdentity {
		return e.serveFromCacheOrBackend(q)
	}
	plain := w.ResponseWriter
	if w.record != nil {
		w.compressed = true
		defer func() { w.compressed = false }()
		w.ResponseWriter = countingWriter{plain, w.record}
	}
	c := newCompressor(w.ResponseWriter, coding, minimum, &q.outgoing, e.cfg.Backends.Responses())
	defer c.release()
	w.ResponseWriter = c
	defer func() { w.ResponseWriter = plain }()
	fault, err := e.serveFromCacheOrBackend(q)
	if fault == integration.None {
		err = c.close()
	}
	switch {
	case errors.Is(err, spool.ErrFull):
		// The compressor has held back the headers.
		w.wrote = false
		return integration.Overloaded, err
	case fault == integration.None && err != nil:
		return integration.Aborted, fmt.Errorf("compress response: %w", err)
	}
	return fault, err
}

func (q *request) verdictForFault(f integration.Fault) verdict {
	switch f {
	case integration.Timeout:
		return backendTimeout
	case integration.Network:
		return backendNetwork
	case integration.MediaType:
		return unsupportedMediaType
	case integration.RequestTooLarge:
		if q.method.Integration.Function() {
			return eventTooLong
		}
		return bodyTooLong
	case integration.ResponseTooLarge:
		return responseTooLong
	case integration.Overloaded:
		return overloaded
	case integration.BadPayload:
		return badPayload
	case integration.FunctionError:
		return functionFailed
	case integration.BadFunction:
		return functionMalformed
	}
	return misconfigured
}
