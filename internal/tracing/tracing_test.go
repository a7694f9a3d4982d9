package tracing

import (
	"bytes"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"
)

// unset removes the settings that the test inherits from its environment.
func unset(t *testing.T) {
	t.Helper()
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "OTEL_") {
			t.Setenv(name, "")
		}
	}
}

// Without a collector, tracing adds no cost to a request.
func TestOffCostsNothing(t *testing.T) {
	unset(t)
	stop, err := Start("edge1", slog.New(slog.DiscardHandler))
	if err != nil || On() {
		t.Fatalf("without a collector: on %t, %v", On(), err)
	}
	defer stop()
	r := httptest.NewRequest(http.MethodGet, "/test?token=secret", nil)
	r.Header.Set(Parent, "00-"+strings.Repeat("a1", 16)+"-"+strings.Repeat("b2", 8)+"-01")
	if n := testing.AllocsPerRun(100, func() {
		same, span := Request(r)
		if same != r {
			t.Fatal("the request is another one")
		}
		Call(r).Returned(nil, context.Canceled)
		span.Answered(Answer{Status: 200})
		Acknowledged("", "edge1", 1, time.Time{})
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestWhoWantsTraces(t *testing.T) {
	for _, row := range []struct {
		set    string
		wanted bool
		says   string
	}{
		{"", false, ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://collector:4318", true, ""},
		{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://collector:4318/v1/traces", true, ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://collector:4318 OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf", true, ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://collector:4317 OTEL_EXPORTER_OTLP_PROTOCOL=grpc", false, "must be http/protobuf"},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://collector:4318 OTEL_SDK_DISABLED=true", false, ""},
		{"OTEL_EXPORTER_OTLP_ENDPOINT=http://collector:4318 OTEL_TRACES_EXPORTER=none", false, ""},
	} {
		t.Run(row.set, func(t *testing.T) {
			unset(t)
			for _, pair := range strings.Fields(row.set) {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, value)
			}
			var log bytes.Buffer
			if got := wanted(slog.New(slog.NewTextHandler(&log, nil))); got != row.wanted || row.says == "" && log.Len() > 0 || !strings.Contains(log.String(), row.says) {
				t.Errorf("%t, log %q", got, log.String())
			}
		})
	}
}
