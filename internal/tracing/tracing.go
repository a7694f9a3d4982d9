// Package tracing sends this process's OpenTelemetry spans to a collector. The standard OTEL_* environment
// variables configure it. If none of them names a collector, no spans are created and all functions return
// immediately.
//
// There are two kinds of traces: a control-plane write, up to the edges that acknowledge its version; and a
// request to an edge, with the call of its backend. Names and attributes follow OpenTelemetry's semantic
// conventions. Spans never contain query strings, headers or bodies.
//
// Start is called once, before the process serves. Everything else is safe for concurrent use.
package tracing

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.43.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/posternhq/postern/internal/buildinfo"
)

// protocol is the only OTLP protocol that is supported. It is OpenTelemetry's default.
const protocol = "http/protobuf"

// stopPatience limits how long an exiting process waits for the collector.
const stopPatience = 3 * time.Second

type tracer struct{ trace.Tracer }

// active is nil if this process does not trace.
var active atomic.Pointer[tracer]

// On reports whether this process traces.
func On() bool { return active.Load() != nil }

// Start enables tracing if the environment names a collector. id becomes the service.instance.id, unless
// OTEL_RESOURCE_ATTRIBUTES sets one. stop flushes the remaining spans.
func Start(id string, log *slog.Logger) (stop func(), err error) {
	log = log.With("component", "tracing")
	if !wanted(log) {
		return func() {}, nil
	}
	exporter, err := otlptracehttp.New(context.Background())
	if err != nil {
		return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_ENDPOINT: %w", err)
	}
	self, err := resource.New(context.Background(),
		resource.WithAttributes(semconv.ServiceName("postern"), semconv.ServiceInstanceID(id), semconv.ServiceVersion(buildinfo.Version)),
		resource.WithTelemetrySDK(),
		// Later options take precedence, so the environment comes last.
		resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("spans were not sent", "error", err) }))
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter), sdktrace.WithResource(self))
	active.Store(&tracer{provider.Tracer("github.com/posternhq/postern")})
	return func() {
		active.Store(nil)
		ctx, cancel := context.WithTimeout(context.Background(), stopPatience)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			log.Warn("the last spans were not sent", "error", err)
		}
	}, nil
}

// wanted reports whether the environment asks for spans that this process can send.
func wanted(log *slog.Logger) bool {
	of := func(name string) string {
		return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+name), os.Getenv("OTEL_EXPORTER_OTLP_"+name))
	}
	if of("ENDPOINT") == "" || os.Getenv("OTEL_TRACES_EXPORTER") == "none" || strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") {
		return false
	}
	if asked := of("PROTOCOL"); asked != "" && asked != protocol {
		log.Warn("there are no traces: OTEL_EXPORTER_OTLP_PROTOCOL must be "+protocol, "protocol", asked)
		return false
	}
	return true
}
