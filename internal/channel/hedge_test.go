package channel

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestHedgedDial(t *testing.T) {
	for name, c := range map[string]struct {
		// A dial that begins before silentFor has passed gets no answer. A later dial takes roundTrip.
		silentFor, roundTrip time.Duration
		answer, want         error
		within               time.Duration
	}{
		"a server that returns": {silentFor: 9200 * time.Millisecond, within: 9200*time.Millisecond + hedgeInterval},
		"a slow network":        {roundTrip: 20 * time.Second, within: 20 * time.Second},
		"a refusal":             {answer: syscall.ECONNREFUSED, want: syscall.ECONNREFUSED},
		"a lost server":         {silentFor: time.Hour, want: context.DeadlineExceeded, within: connectTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			dial := hedged(func(ctx context.Context, _ string) (net.Conn, error) {
				answer := time.After(c.roundTrip)
				if time.Since(began) < c.silentFor {
					answer = nil
				}
				select {
				case <-ctx.Done():
					return nil, ctx.Err()
				case <-answer:
					conn, _ := net.Pipe()
					return conn, c.answer
				}
			})
			ctx, cancel := context.WithTimeout(t.Context(), connectTimeout)
			defer cancel()
			if _, err := dial(ctx, "there:1"); !errors.Is(err, c.want) || time.Since(began) > c.within {
				t.Errorf("%s: got %v after %v, want %v within %v", name, err, time.Since(began), c.want, c.within)
			}
		})
	}
}
