package vpchost

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dnsprop/client"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// clientCache returns the named DNS cache, or else the default cache of the current DNS profile. It returns
// nil if the client caches nothing.
func clientCache(ctx context.Context, admin adminv1.AdminClient, name string) (*vpcclient.Cache, error) {
	clock := &clusterClock{admin: admin}
	profile, err := clock.read(ctx)
	if err != nil {
		return nil, err
	}
	c := client.OfProfile(profile)
	if name != "" {
		if c, err = client.Parse(name); err != nil {
			return nil, cli.Usagef("--client-cache: %w", err)
		}
	}
	if c.Positive == (client.Rule{}) && c.Negative == (client.Rule{}) {
		return nil, nil
	}
	return &vpcclient.Cache{Keep: c.Keep, Now: clock.now}, nil
}

// clockPatience is the timeout for reading the DNS clock from the cluster. Lookups in the client's DNS
// cache wait for that read.
const clockPatience = time.Second

// clusterClock is the DNS clock. It asks the cluster each time, so that cached answers
// expire when the clock is advanced. While the cluster cannot be reached, the clock
// continues at its last speed.
type clusterClock struct {
	admin adminv1.AdminClient
	// breaker keeps a hung control plane from delaying every lookup.
	breaker liveness.Breaker

	mu  sync.Mutex
	dns time.Time
	// asked is the wall time at which the DNS clock showed dns.
	asked time.Time
	speed float64
}

// read fetches the DNS clock's time and speed from the cluster and stores them in c. It returns the name of
// the current DNS profile.
func (c *clusterClock) read(ctx context.Context) (profile string, err error) {
	answer, err := c.admin.GetSettings(ctx, &adminv1.GetSettingsRequest{})
	// The cluster has no leader, so accept settings that may be out of date.
	if status.Code(err) == codes.Unavailable {
		answer, err = c.admin.GetSettings(vpcclient.Stale(ctx), &adminv1.GetSettingsRequest{})
	}
	if err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dns, c.asked, c.speed = time.Unix(0, answer.GetDnsNowUnixNano()), time.Now(), answer.GetSettings().GetDnsSpeed()
	return answer.GetSettings().GetDnsProfile(), nil
}

func (c *clusterClock) now(ctx context.Context) (time.Time, float64) {
	// After an error, the clock continues at its last speed.
	_, _ = liveness.Ask(ctx, &c.breaker, clockPatience, c.read)
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dns.Add(time.Duration(float64(time.Since(c.asked)) * c.speed)), c.speed
}
