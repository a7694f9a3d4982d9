package edgehealth

import (
	"context"
	"errors"
	"net/http/httptest"
	"reflect"
	"testing"
)

func TestFetchDistinguishesUnknownFromUnresponsive(t *testing.T) {
	want := Report{Edge: "a", Unhealthy: []Target{{Group: "g", Address: "10.0.0.1", Port: 80}}}
	server := httptest.NewServer(Handler(func() Report { return want }))
	defer server.Close()
	address := server.Listener.Addr().String()
	if got, err := Fetch(t.Context(), "a", address); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("report: got %v, %v; want %v", got, err, want)
	}
	if _, err := Fetch(t.Context(), "b", address); !errors.Is(err, ErrUnknown) {
		t.Errorf("another edge at the address: got %v, want %v", err, ErrUnknown)
	}
	if _, err := Fetch(t.Context(), "a", ""); !errors.Is(err, ErrUnknown) {
		t.Errorf("no address: got %v, want %v", err, ErrUnknown)
	}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if _, err := Fetch(expired, "a", address); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("no response in time: got %v, want %v", err, context.DeadlineExceeded)
	}
}
