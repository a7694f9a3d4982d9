package vpcclient

import (
	"context"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// A VPC's resolver on AWS is always available, but Postern's is down briefly when its process restarts. So
// a query whose connection is refused or broken is retried for ResolverRetryTimeout. The pauses grow, because the retries of
// many lookups would otherwise slow everything else in the process. If a DNS server is silent for resolverTurn, the next server
// is asked too, if there is one.
const (
	ResolverRetryTimeout = 2 * time.Second
	minResolverPause     = 20 * time.Millisecond
	maxResolverPause     = 500 * time.Millisecond
	resolverTurn         = time.Second
)

// AskServers returns the first response of the DNS servers that together provide a client's resolver.
func AskServers[Server, Response any](
	ctx context.Context, on sched.Scheduler, retryFor time.Duration,
	servers []Server, ask func(context.Context, Server) (Response, error),
) (Response, error) {
	for began := on.Now(); ; {
		response, err := askInTurn(ctx, on, servers, ask)
		elapsed := on.Now().Sub(began)
		if err == nil || elapsed >= retryFor {
			return response, err
		}
		pause := min(max(elapsed/2, minResolverPause), maxResolverPause, retryFor-elapsed)
		if kind := dialKind(err); kind != failRefused && kind != failUnreachable || on.Wait(ctx, pause) == sched.Ended {
			return response, err
		}
	}
}

// askInTurn asks each server once. A silent server may still respond after its turn, so that slow name servers delay a
// lookup only once.
func askInTurn[Server, Response any](
	ctx context.Context, on sched.Scheduler, servers []Server, ask func(context.Context, Server) (Response, error),
) (Response, error) {
	if len(servers) == 1 {
		return ask(ctx, servers[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		response Response
		err      error
	}
	results := make(chan result, len(servers))
	// A Scheduler can wait only for signals.
	arrived := make(chan struct{}, len(servers))
	unasked := servers
	for finished := 0; ; {
		patience := sched.Forever
		if len(unasked) > 0 {
			server := unasked[0]
			unasked = unasked[1:]
			patience = resolverTurn
			on.Go(func() {
				response, err := ask(ctx, server)
				results <- result{response, err}
				arrived <- struct{}{}
			})
		}
		if on.Wait(context.Background(), patience, arrived) == sched.Late {
			continue
		}
		latest := <-results
		finished++
		if latest.err == nil || finished == len(servers) {
			return latest.response, latest.err
		}
	}
}
