package vpcclient

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/liveness"
)

// refreshTimeout is how long a connection or a DNS query waits for the control plane to refresh the client's Placement.
// The last known Placement is then used, just as a real host keeps its address during such an outage.
const refreshTimeout = time.Second

// quickRefreshTimeout replaces refreshTimeout where an older Placement gives the same result, as it does for the address of a
// resolver or of a known endpoint. A slow control plane would otherwise slow down calls that do not depend on it.
const quickRefreshTimeout = 50 * time.Millisecond

var errLeaderless = status.Error(codes.Unavailable, "the control plane has no leader")

type cachedPlacement struct {
	Placement
	// at is when this network configuration was requested from the control plane.
	at time.Time
	// breakers is shared by the successive placements of one client, whose probes thus keep the placement recent.
	breakers *breakers
}

type breakers struct{ normal, quick liveness.Breaker }

func (b *breakers) forNormal() (*liveness.Breaker, time.Duration) { return &b.normal, refreshTimeout }
func (b *breakers) forQuick() (*liveness.Breaker, time.Duration) {
	return &b.quick, quickRefreshTimeout
}

// Remember caches a client's network configuration that the caller has already fetched from the control
// plane. The proxy then knows which addresses belong to the simulated network, even if the control plane
// stops before the client's first connection.
func (p *Proxy) Remember(where Where, place Placement) {
	p.storePlacement(where, place, time.Now().Add(-placementMaxAge))
}

func (p *Proxy) lastKnownPlacement(w Where) (last cachedPlacement, isKnown bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last, isKnown = p.placements[w.String()]
	return last, isKnown
}

// storePlacement also evicts the placements that are older than placementRetention.
func (p *Proxy) storePlacement(w Where, place Placement, at time.Time) cachedPlacement {
	p.mu.Lock()
	defer p.mu.Unlock()
	stored := cachedPlacement{place, at, cmp.Or(p.placements[w.String()].breakers, &breakers{})}
	maps.DeleteFunc(p.placements, func(_ string, old cachedPlacement) bool { return time.Since(old.at) >= placementRetention })
	p.placements[w.String()] = stored
	return stored
}

// placementSince returns a network configuration that was requested at or after since, or the last known one if the
// control plane is down or slow.
func (p *Proxy) placementSince(ctx context.Context, w Where, since time.Time) (Placement, error) {
	if p.cfg.IsMeasured {
		return p.quickPlacement(ctx, w, since)
	}
	return p.refreshPlacement(ctx, w, since, (*breakers).forNormal)
}

// quickPlacement is like placementSince, but hardly waits. See quickRefreshTimeout.
func (p *Proxy) quickPlacement(ctx context.Context, w Where, since time.Time) (Placement, error) {
	return p.refreshPlacement(ctx, w, since, (*breakers).forQuick)
}

// placementForAPI returns the network configuration for a connection to the addresses of an API's own name. Such an address
// always leads to the edges, which apply the current rules themselves, so it is enough that the configuration has the address.
func (p *Proxy) placementForAPI(ctx context.Context, w Where, asked time.Time, addresses ...netip.Addr) (Placement, error) {
	place, err := p.quickPlacement(ctx, w, asked)
	isNew := func(a netip.Addr) bool {
		return !a.IsLoopback() && !(place.Assigned.Contains(a) && place.isVPCAddress(a))
	}
	if err != nil || slices.ContainsFunc(addresses, isNew) {
		return p.currentPlacement(ctx, w, asked)
	}
	return place, nil
}

func isAPIName(name string) bool {
	return servicehost.IsAWS(name) && strings.Contains(name, ".execute-api.")
}

func (p *Proxy) refreshPlacement(
	ctx context.Context, w Where, since time.Time, choose func(*breakers) (*liveness.Breaker, time.Duration),
) (Placement, error) {
	last, isKnown := p.lastKnownPlacement(w)
	if !isKnown {
		return p.fetchPlacement(ctx, w, since)
	}
	if !last.at.Before(since) {
		return last.Placement, nil
	}
	breaker, timeout := choose(last.breakers)
	// The wait outlasts an impatient client, so that the client's next attempt finds the breaker open.
	place, err := liveness.Ask(context.WithoutCancel(ctx), breaker, timeout, func(ctx context.Context) (Placement, error) {
		place, err := p.fetchPlacement(ctx, w, time.Now())
		if err == nil && place.isLeaderless {
			err = errLeaderless
		}
		return place, err
	})
	if newest, isKnown := p.lastKnownPlacement(w); isKnown && liveness.IsUnavailable(err) {
		return newest.Placement, nil
	}
	return place, err
}

// placementOrLastKnown is like placementSince, but also ignores a refusal by the control plane, on which connections to
// the real network must not depend.
func (p *Proxy) placementOrLastKnown(ctx context.Context, w Where, since time.Time) (Placement, error) {
	place, err := p.placementSince(ctx, w, since)
	if last, isKnown := p.lastKnownPlacement(w); isKnown && err != nil {
		return last.Placement, nil
	}
	return place, err
}

// currentPlacement returns a network configuration that contains every write before the time asked, so that no
// cached copy outlives the barrier. It ignores a refusal by the control plane only if the copy is recent.
func (p *Proxy) currentPlacement(ctx context.Context, w Where, asked time.Time) (Placement, error) {
	if last, _ := p.lastKnownPlacement(w); asked.Sub(last.at) < placementMaxAge {
		return p.placementOrLastKnown(ctx, w, asked)
	}
	return p.placementSince(ctx, w, asked)
}

// fetchPlacement returns the result of a call of Config.Resolve that began at or after since. Concurrent callers share
// their calls, because browsers open many connections at once.
func (p *Proxy) fetchPlacement(ctx context.Context, w Where, since time.Time) (Placement, error) {
	resolve := func() (any, error) {
		// Detach from this client's context, since others may wait for the same result.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), placementTimeout)
		defer cancel()
		began := time.Now()
		place, err := p.cfg.Resolve(ctx, w)
		if err != nil {
			return cachedPlacement{at: began}, err
		}
		return p.storePlacement(w, place, began), nil
	}
	for {
		select {
		case result := <-p.flight.DoChan(w.String(), resolve):
			if fetched := result.Val.(cachedPlacement); !fetched.at.Before(since) {
				return fetched.Placement, result.Err
			}
		case <-ctx.Done():
			return Placement{}, ctx.Err()
		}
	}
}
