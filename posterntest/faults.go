package posterntest

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/posternhq/postern/controlplane/faults"
	"github.com/posternhq/postern/internal/fault"
)

// backendFaults holds the active backend faults. The control plane stores all other faults.
type backendFaults struct {
	mu     sync.Mutex
	active []fault.Leased
	// added counts all faults so far, so that no ID is used twice.
	added int
}

// AddFault injects a fault until ClearFaults is called. The text has the syntax of `postern fault add`:
//
//	backend HOST:PORT   slow TIME [first N] | refuse [first N] | cut SIZE [first N]
//	calls WHAT          quotas | throttle [PERCENT] [first N] | status 503 [PERCENT] [first N] | slow TIME [PERCENT]
//	dns NAME            down [PERCENT] | servfail [PERCENT] | slow TIME [PERCENT] | lag TIME | lost | reorder
//	endpoints WHERE     late TIME
//	zone ZONE           down [PERCENT] | slow TIME [JITTER] [PERCENT]
//
// The other outages work too: region, endpoint, target, function, peering and attachment.
// HOST:PORT is the address in an integration's URI. Each edge counts the first N requests separately.
// WHAT selects calls of the AWS API: all, ec2 or apigateway:CreateDeployment, for example.
//
// The other kinds of faults need separate processes, which `postern cluster up` starts. AddFault returns an error for
// those kinds.
func (c *Cluster) AddFault(ctx context.Context, text string) error {
	wanted, err := fault.Parse(text)
	switch {
	case err != nil:
		return err
	case wanted.Recorded():
		_, err = faults.Cluster{Admin: c.admin}.Add(ctx, wanted, 0)
	case wanted.Kind == fault.Backend:
		err = c.addBackendFault(wanted)
	default:
		return fmt.Errorf("fault %q: a cluster in one process has only backend, calls, dns and endpoints faults, and outages; "+
			"use StopLeader or StopEdge, or start separate processes with `postern cluster up`", text)
	}
	if err != nil {
		return fmt.Errorf("fault %q: %w", text, err)
	}
	return nil
}

func (c *Cluster) addBackendFault(wanted fault.Fault) error {
	b := &c.backends
	b.mu.Lock()
	defer b.mu.Unlock()
	b.added++
	active := append(slices.Clone(b.active), fault.Leased{ID: strconv.Itoa(b.added), Fault: wanted})
	if err := c.local.SetBackendFaults(active); err != nil {
		return err
	}
	b.active = active
	return nil
}

// ClearFaults ends all faults. Changes and endpoints that a fault has already delayed stay delayed, until AdvanceDNS
// skips the delay. Clearing DNS and endpoint faults needs a leader. Backend faults end even if ClearFaults fails.
func (c *Cluster) ClearFaults(ctx context.Context) error {
	if err := c.clearBackendFaults(); err != nil {
		return fmt.Errorf("clear the backend faults: %w", err)
	}
	cluster := faults.Cluster{Admin: c.admin}
	if _, err := cluster.Clear(ctx); err != nil {
		return fmt.Errorf("clear the DNS and endpoint faults: %w", err)
	}
	return nil
}

func (c *Cluster) clearBackendFaults() error {
	b := &c.backends
	b.mu.Lock()
	defer b.mu.Unlock()
	b.active = nil
	return c.local.SetBackendFaults(nil)
}
