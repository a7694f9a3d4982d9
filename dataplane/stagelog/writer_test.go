package stagelog

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

// slow is a destination that blocks writes while its gate is closed.
type slow struct {
	gate  chan struct{}
	wrote strings.Builder
	err   error
}

func (s *slow) Write(p []byte) (int, error) {
	<-s.gate
	if s.err != nil {
		return 0, s.err
	}
	return s.wrote.Write(p)
}

func newWriter(t *testing.T, to *slow) *Writer {
	t.Helper()
	w, err := NewWriter(to, "edge1", slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// A blocked destination does not block callers, and the log reports what was dropped.
func TestWriterNeverWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &slow{gate: make(chan struct{})}
		w := newWriter(t, to)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- w.Run(ctx) }()
		w.add("a", "prod", logged("first", 200, "/", "one\ntwo"))
		synctest.Wait() // it waits in Write
		for range maxQueue + 7 {
			w.add("a", "prod", logged("r", 200, "/", "x"))
		}
		close(to.gate)
		synctest.Wait()
		w.add("a", "prod", logged("last", 200, "/", "x"))
		cancel()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSpace(to.wrote.String()), "\n")
		if len(lines) != maxQueue+3 || testutil.ToFloat64(w.dropped) != 7 {
			t.Errorf("%d lines, %v dropped", len(lines), testutil.ToFloat64(w.dropped))
		}
		var first, second, last line
		for i, to := range map[int]*line{0: &first, 1: &second, len(lines) - 1: &last} {
			if err := json.Unmarshal([]byte(lines[i]), to); err != nil {
				t.Fatal(err)
			}
		}
		if first.Message != "one\ntwo" || first.RequestID != "first" || second.Dropped != 7 || last.RequestID != "last" {
			t.Errorf("got %+v, %+v, %+v", first, second, last)
		}
	})
}

func TestWriterCountsFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &slow{gate: make(chan struct{}), err: errors.New("disk full")}
		close(to.gate)
		w := newWriter(t, to)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- w.Run(ctx) }()
		w.add("a", "prod", logged("1", 200, "/", "x"))
		synctest.Wait()
		to.err = nil
		w.add("a", "prod", logged("2", 200, "/", "x"))
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if got := to.wrote.String(); !strings.Contains(got, `"dropped":1`) || !strings.Contains(got, `"request_id":"2"`) {
			t.Errorf("got %s", got)
		}
	})
}

// A pipe that nobody reads must not prevent the process from exiting.
func TestWriterEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &slow{gate: make(chan struct{})}
		w := newWriter(t, to)
		ctx, cancel := context.WithCancel(t.Context())
		w.add("a", "prod", logged("1", 200, "/", "x"))
		cancel()
		if err := w.Run(ctx); err != nil {
			t.Error(err)
		}
		close(to.gate)
	})
}

func TestFileTurnsOver(t *testing.T) {
	name := filepath.Join(t.TempDir(), "api.log")
	for range 2 { // a later process continues
		f, err := OpenFile(name, 10)
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"first\n", "second\n"} {
			if _, err := f.Write([]byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for file, want := range map[string]string{name: "second\n", name + ".1": "first\n"} {
		if got, err := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("%s has %q, %v", file, got, err)
		}
	}
}

func TestHider(t *testing.T) {
	h := Hider([]string{"Bearer abcdefghijklmnop", `quo"te&secret`, "ab", ""})
	for text, want := range map[string]string{
		"x=Bearer abcdefghijklmnop.":  "x=*****************klmnop.",
		`{"t":"abcdefghijklmnop"}`:    `{"t":"**********klmnop"}`,
		`{"t":"quo\"te&secret"}`:      `{"t":"*******secret"}`,
		"?t=quo%22te%26secret&ab=abc": "?t=*******secret&ab=abc",
	} {
		if got := h.Replace(text); got != want {
			t.Errorf("%s became %s, want %s", text, got, want)
		}
	}
	if got := Hide("short"); got != "*****" {
		t.Errorf("a short secret is %s", got)
	}
}
