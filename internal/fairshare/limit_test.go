package fairshare

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// takeAll takes single units until the holder is refused.
func takeAll(l *Limit, holder string) *Claim {
	claim := l.Claim(holder)
	for claim.Take(1) == nil {
	}
	return &claim
}

func TestLargestHolderIsRefusedFirst(t *testing.T) {
	l := &Limit{Size: WithReserve(8192)}
	hung := takeAll(l, "hung")
	if l.Used() != 8192 || hung.Take(0) != nil {
		t.Fatalf("a lone holder got %d units, want 8192", l.Used())
	}
	other := l.Claim("other")
	if err := other.Take(400); err != nil {
		t.Fatal(err)
	}
	if hung.Take(0) == nil || other.Take(0) != nil {
		t.Error("only the largest holder must be above its share")
	}
	hung.Release()
	other.Release()
	if l.Used() != 0 || len(l.held) != 0 {
		t.Errorf("%d units of %v remain", l.Used(), l.held)
	}
}

// Ten APIs hang, and their calls time out in the order of their arrival.
func TestGreedyHoldersLeaveRoom(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	l := &Limit{Size: WithReserve(8192)}
	calls := make([]Claim, 30_000)
	modest := l.Claim("modest")
	for i := range 3 * len(calls) {
		call := &calls[i%len(calls)]
		call.Release()
		*call = l.Claim(fmt.Sprint(random.IntN(10)))
		_ = call.Take(1)
		if err := modest.Take(30); err != nil {
			t.Fatalf("after %d calls: %v", i, err)
		}
		modest.Release()
	}
}

func TestUnverifiedBodies(t *testing.T) {
	for _, c := range []struct{ size, largest, want int64 }{{400, 10, 100}, {400, 150, 150}, {150, 150, 150}} {
		claim := UnverifiedBodies(c.size, c.largest).Claim("key")
		if _, err := io.ReadAll(claim.Reader(bytes.NewReader(make([]byte, c.want)))); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
		if _, err := io.ReadAll(claim.Reader(strings.NewReader("x"))); !errors.As(err, new(*Shortage)) {
			t.Errorf("%+v: one more byte got %v", c, err)
		}
	}
}

func TestReporterCountsEachRefusalAndLogsFew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		registry := prometheus.NewRegistry()
		r, err := NewReporter(slog.New(slog.NewTextHandler(&log, nil)), registry)
		if err != nil {
			t.Fatal(err)
		}
		r.Report(io.EOF)
		for range 100 {
			r.Report(&Shortage{Resource: cpu, Holder: "a"})
			r.Report(&Shortage{Resource: cpu, Holder: "b"})
			time.Sleep(time.Second)
		}
		families, _ := registry.Gather()
		count := families[0].GetMetric()[0].GetCounter().GetValue()
		if lines := strings.Count(log.String(), "\n"); count != 200 || lines != 4 {
			t.Errorf("got the count %v and %d lines, want 200 and 4", count, lines)
		}
	})
}
