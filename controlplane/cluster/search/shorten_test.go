package search

import (
	"log/slog"
	"slices"
	"testing"
	"time"
)

var discard = slog.New(slog.DiscardHandler)

// reproduce repeats a schedule until it fails the check. It returns the number of runs that this took, or 0 if the
// schedule passed the given number of runs or the deadline has passed.
func reproduce(t *testing.T, s schedule, c check, attempts int, deadline time.Time) int {
	t.Helper()
	for attempt := 1; attempt <= attempts && time.Now().Before(deadline); attempt++ {
		if f := run(t, s, discard); f != nil && f.check == c {
			return attempt
		}
	}
	return 0
}

// shorten removes steps from a failing schedule for as long as it still fails the same check. It first tries to remove
// large blocks of steps, and then ever smaller ones. If single steps cannot be removed, it gives each candidate more runs,
// because a schedule may fail only rarely.
func shorten(t *testing.T, s schedule, c check, budget time.Duration) schedule {
	t.Helper()
	const maxAttempts = 64
	deadline := time.Now().Add(budget)
	for attempts := 1; attempts <= maxAttempts; attempts *= 4 {
		for size := (len(s.steps) + 1) / 2; size > 0; size /= 2 {
			for end := len(s.steps); end > 0; end -= size {
				candidate := s.only(slices.Delete(s.numbers(), max(end-size, 0), end))
				if reproduce(t, candidate, c, attempts, deadline) > 0 {
					s = candidate
				}
			}
		}
	}
	return s
}
