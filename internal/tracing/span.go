package tracing

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/status"
)

// Parent is the name of the HTTP header and gRPC metadata key that carries the caller's span (W3C Trace
// Context).
const Parent = "traceparent"

var w3c propagation.TraceContext

// Span is a part of a trace that has not ended. Methods of a nil Span do nothing.
type Span struct {
	span trace.Span
	// name is the request's method, or "HTTP" for an unknown method.
	name string
}

// Request begins the span of a request to this process, as a part of the client's trace if there is
// one. The request that it returns has the span in its context.
func Request(r *http.Request) (*http.Request, *Span) {
	t := active.Load()
	if t == nil {
		return r, nil
	}
	name, method := methodOf(r)
	ctx, span := t.Start(w3c.Extract(r.Context(), propagation.HeaderCarrier(r.Header)), name,
		trace.WithSpanKind(trace.SpanKindServer),
		trace.WithAttributes(method, semconv.URLScheme("https"), semconv.URLPath(r.URL.EscapedPath())))
	return r.WithContext(ctx), &Span{span, name}
}

// Answer holds the attributes that are known once a request has been answered.
type Answer struct {
	Status int
	// Route is the resource's path, and API and Stage identify its owner. They are empty if routing did not
	// get that far.
	Route, API, Stage string
	// Decision says why the request was admitted or refused.
	Decision string
}

// Answered ends the span of a request.
func (s *Span) Answered(a Answer) {
	if s == nil {
		return
	}
	for key, value := range map[attribute.Key]string{
		semconv.HTTPRouteKey: a.Route, "postern.api.id": a.API, "postern.stage.name": a.Stage, "postern.decision": a.Decision,
	} {
		if value != "" {
			s.span.SetAttributes(key.String(value))
		}
	}
	if a.Route != "" {
		s.span.SetName(s.name + " " + a.Route)
	}
	s.status(a.Status, http.StatusInternalServerError)
	s.span.End()
}

// Call starts the span of a request to a backend, and adds the trace header to that request. It does so
// only within the span of an incoming request.
func Call(out *http.Request) *Span {
	t := active.Load()
	if t == nil || !trace.SpanContextFromContext(out.Context()).IsValid() {
		return nil
	}
	name, method := methodOf(out)
	to := url.URL{Scheme: out.URL.Scheme, Host: out.URL.Host, Path: out.URL.Path, RawPath: out.URL.RawPath}
	about := []attribute.KeyValue{method, semconv.URLFull(to.String()), semconv.ServerAddress(to.Hostname())}
	if port, err := strconv.Atoi(to.Port()); err == nil {
		about = append(about, semconv.ServerPort(port))
	}
	ctx, span := t.Start(out.Context(), name, trace.WithSpanKind(trace.SpanKindClient), trace.WithAttributes(about...))
	w3c.Inject(ctx, propagation.HeaderCarrier(out.Header))
	return &Span{span, name}
}

// Returned ends the span of a request to a backend.
func (s *Span) Returned(res *http.Response, err error) {
	if s == nil {
		return
	}
	if err != nil {
		s.span.SetAttributes(semconv.ErrorType(err))
		// Leave the error's text out of the span, because it may contain the URL with its query.
		s.span.SetStatus(codes.Error, "")
	} else {
		s.status(res.StatusCode, http.StatusBadRequest)
	}
	s.span.End()
}

// status records a response's HTTP status code on the span. failed is the lowest code that marks the span
// as an error, such as 400 or 500.
func (s *Span) status(code, failed int) {
	s.span.SetAttributes(semconv.HTTPResponseStatusCode(code))
	if code >= failed {
		s.span.SetAttributes(semconv.ErrorTypeKey.String(strconv.Itoa(code)))
		s.span.SetStatus(codes.Error, "")
	}
}

func methodOf(r *http.Request) (name string, method attribute.KeyValue) {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions:
		return r.Method, semconv.HTTPRequestMethodKey.String(r.Method)
	}
	return "HTTP", semconv.HTTPRequestMethodOther
}

// Write starts the span of a control-plane write. parent is the caller's W3C traceparent value. The result
// within is the new span's own traceparent value; spans that are started with it become children of this
// span.
func Write(method, parent string) (span *Span, within string) {
	t := active.Load()
	if t == nil {
		return nil, parent
	}
	ctx, made := t.Start(contextOf(parent), method, trace.WithSpanKind(trace.SpanKindServer),
		trace.WithAttributes(semconv.RPCSystemNameGRPC, semconv.RPCMethod(method)))
	carrier := propagation.MapCarrier{}
	w3c.Inject(ctx, carrier)
	return &Span{made, method}, carrier[Parent]
}

// Written ends the span of a write.
func (s *Span) Written(err error) {
	if s == nil {
		return
	}
	result := code.Code(status.Code(err))
	s.span.SetAttributes(semconv.RPCResponseStatusCode(result.String()))
	switch result {
	case code.Code_UNKNOWN, code.Code_DEADLINE_EXCEEDED, code.Code_UNIMPLEMENTED,
		code.Code_INTERNAL, code.Code_UNAVAILABLE, code.Code_DATA_LOSS:
		s.span.SetAttributes(semconv.ErrorTypeKey.String(result.String()))
		// Only these codes are server errors. The others are the caller's fault.
		s.span.SetStatus(codes.Error, "")
	}
	s.span.End()
}

// Acknowledged records that an edge has acknowledged a version that was published at the given time. parent
// is the span of a write in that version.
func Acknowledged(parent, edge string, version uint64, published time.Time) {
	t := active.Load()
	if t == nil {
		return
	}
	_, span := t.Start(contextOf(parent), "acknowledge version", trace.WithTimestamp(published),
		trace.WithAttributes(attribute.String("postern.edge.id", edge), attribute.Int64("postern.version", int64(version))))
	span.End()
}

func contextOf(parent string) context.Context {
	return w3c.Extract(context.Background(), propagation.MapCarrier{Parent: parent})
}
