package rpc

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// storm starts calls at a fixed rate for some time, on a node that needs the duration took for each call.
// It returns the numbers of started and refused calls, and the longest delay that a refused call was asked
// to wait.
func storm(l *load, each, lasts, took time.Duration, err error) (started, refused int, longest time.Duration) {
	for end := time.Now().Add(lasts); time.Now().Before(end); time.Sleep(each) {
		started++
		began := time.Now()
		if wait := l.enter(began); wait > 0 {
			refused++
			longest = max(longest, wait)
			continue
		}
		time.AfterFunc(took, func() { l.leave(began, time.Now(), err) })
	}
	return started, refused, longest
}

func TestLoad(t *testing.T) {
	for _, tt := range []struct {
		name        string
		each, took  time.Duration
		err         error
		some, every bool // some calls are refused; all after the first seconds
	}{
		{"many fast calls", time.Millisecond, 100 * time.Millisecond, nil, false, false},
		{"many calls just within the patience", time.Millisecond, 3900 * time.Millisecond, nil, false, false},
		{"few slow calls", time.Second, 30 * time.Second, nil, false, false},
		{"more than the node can do", time.Millisecond, 6 * time.Second, nil, true, false},
		{"no answers", time.Millisecond, time.Hour, nil, true, true},
		{"clients that give up", time.Millisecond, 10 * time.Second, context.DeadlineExceeded, true, true},
		{"no leader", time.Millisecond, 10 * time.Second, status.Error(codes.Unavailable, ""), true, false},
		{"wrong calls", time.Millisecond, 10 * time.Millisecond, status.Error(codes.InvalidArgument, ""), false, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l load
				started, refused, wait := storm(&l, tt.each, 20*time.Second, tt.took, tt.err)
				if (refused > 0) != tt.some || tt.every && started-refused > 5000 {
					t.Errorf("%d of %d calls refused", refused, started)
				}
				if refused > 0 && wait < time.Second {
					t.Errorf("told to wait %v", wait)
				}
				// A day later, the overload has no remaining effect.
				time.Sleep(24 * time.Hour)
				if _, refused, _ := storm(&l, time.Millisecond, 2*time.Second, 300*time.Millisecond, nil); refused > 0 {
					t.Errorf("%d calls refused after the load had ended", refused)
				}
			})
		})
	}
}
