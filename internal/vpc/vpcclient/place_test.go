package vpcclient

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/netx"
)

// Without a control plane, a client keeps its placement, even if other clients were placed meanwhile. Any
// other response takes effect, because the client's VPC may be gone.
func TestPlaceWithoutControlPlane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failure error
		address := netip.MustParseAddr("127.71.0.5")
		p, err := New(Config{
			Network: netx.Host(), Addr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
			Resolve: func(context.Context, Where) (Placement, error) { return Placement{LocalAddr: address}, failure },
		})
		if err != nil {
			t.Fatal(err)
		}
		place := func(vpc string) (Placement, error) {
			time.Sleep(2 * placementMaxAge) // nothing is cached any more
			return p.placementSince(t.Context(), Where{VPC: vpc}, time.Now().Add(-placementMaxAge))
		}
		for _, vpc := range []string{"vpc-1", "vpc-2"} {
			if _, err := place(vpc); err != nil {
				t.Fatal(err)
			}
		}
		failure = status.Error(codes.Unavailable, "no node answers")
		if got, err := place("vpc-1"); err != nil || got.LocalAddr != address {
			t.Errorf("a known client is placed at %v, %v", got.LocalAddr, err)
		}
		if _, err := place("vpc-3"); !errors.Is(err, failure) {
			t.Errorf("a new client: %v, want %v", err, failure)
		}
		failure = status.Error(codes.NotFound, "no such VPC")
		if _, err := place("vpc-1"); !errors.Is(err, failure) {
			t.Errorf("a client whose VPC is gone: %v, want %v", err, failure)
		}
	})
}

func TestHungControlPlaneCostsOneWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resumed := make(chan struct{})
		p, err := New(Config{
			Network: netx.Host(),
			Logger:  slog.New(slog.DiscardHandler),
			Resolve: func(ctx context.Context, _ Where) (Placement, error) {
				select {
				case <-resumed:
					return Placement{Instance: time.Now().String()}, nil
				case <-ctx.Done():
					return Placement{}, ctx.Err()
				}
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		where := Where{VPC: "vpc-1"}
		p.Remember(where, Placement{Instance: "old"})
		check := func(want string, wantWait time.Duration) {
			t.Helper()
			began := time.Now()
			place, err := p.currentPlacement(t.Context(), where, began)
			if waited := time.Since(began); err != nil || place.Instance != want || waited != wantWait {
				t.Errorf("got %q and %v after %v, want %q after %v", place.Instance, err, waited, want, wantWait)
			}
		}
		check("old", refreshTimeout)
		for range 20 {
			time.Sleep(time.Minute)
			check("old", 0)
		}
		close(resumed)
		time.Sleep(time.Second)
		check(time.Now().String(), 0)
	})
}
