package liveness

import (
	"context"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestOnlyACallWithoutAResponseIsRepeated(t *testing.T) {
	for code, want := range map[codes.Code]int{codes.OK: 1, codes.NotFound: 1, codes.Unavailable: 3} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), retryPause*5/2)
			defer cancel()
			calls := 0
			err := UntilAvailable(ctx, func() error {
				calls++
				return status.Error(code, "")
			})
			if calls != want || status.Code(err) != code {
				t.Errorf("%v: got %v after %d calls, want %d calls", code, err, calls, want)
			}
		})
	}
}
