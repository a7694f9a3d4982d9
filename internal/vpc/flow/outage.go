package flow

import (
	"context"
	"fmt"

	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// WatchOutages calls notify whenever the connections that outages silence may have changed, until ctx ends. If notify
// returns an error, it is called again soon. If the cluster does not respond at first, no outage counts as in force.
func WatchOutages(ctx context.Context, admin adminv1.AdminClient, notify func(*adminv1.WatchOutagesResponse) error) {
	heard := false
	watch := func() error {
		ctx, cancel := context.WithCancel(withStaleReads(ctx))
		defer cancel()
		stream, err := admin.WatchOutages(ctx, &adminv1.WatchOutagesRequest{})
		for err == nil {
			var update *adminv1.WatchOutagesResponse
			if update, err = stream.Recv(); err == nil {
				heard = true
				err = notify(update)
			}
		}
		return err
	}
	for {
		err := watch()
		if !heard && ctx.Err() == nil {
			heard = notify(&adminv1.WatchOutagesResponse{}) == nil
		}
		if !sched.Sleep(ctx, retryDelay(err)) {
			return
		}
	}
}

// applyOutages silences and releases the guarded connections until ctx ends.
func (r *Reporter) applyOutages(ctx context.Context) {
	WatchOutages(ctx, r.admin, func(update *adminv1.WatchOutagesResponse) error {
		var keys []Key
		r.mu.Lock()
		r.noTotalOutage = !update.GetInForce()
		r.epoch++
		epoch := r.epoch
		for k, t := range r.flows {
			if t.guarded {
				keys = append(keys, k)
			}
		}
		r.mu.Unlock()
		if update.GetInForce() && len(keys) > 0 {
			return r.checkOutages(ctx, keys, epoch)
		}
		r.setFaults(keys, make([]string, len(keys)), epoch)
		return nil
	})
}

// checkOutages asks the cluster which of the flows an outage silences, and applies the response.
func (r *Reporter) checkOutages(ctx context.Context, keys []Key, epoch uint64) error {
	request := &adminv1.CheckFlowsRequest{}
	for _, k := range keys {
		request.Flows = append(request.Flows, k.toProto())
	}
	check := func(ctx context.Context) (*adminv1.CheckFlowsResponse, error) {
		return r.admin.CheckFlows(ctx, request)
	}
	response, err := liveness.Ask(withStaleReads(ctx), &r.breaker, callTimeout, check)
	if err != nil {
		return err
	}
	if len(response.GetFaults()) != len(keys) {
		return fmt.Errorf("the cluster has checked %d of %d flows", len(response.GetFaults()), len(keys))
	}
	r.setFaults(keys, response.GetFaults(), epoch)
	return nil
}

// setFaults silences or releases the connections of flows, unless a later epoch has decided already.
func (r *Reporter) setFaults(keys []Key, faults []string, epoch uint64) {
	var warnings []func()
	r.mu.Lock()
	for i, k := range keys {
		t := r.flows[k]
		if t == nil || t.checked > epoch {
			continue
		}
		t.checked = epoch
		silent := faults[i] != ""
		wasSilent := t.fault != ""
		t.fault = faults[i]
		if silent == wasSilent {
			continue
		}
		t.gate.Set(silent)
		for c := range t.conns {
			if c.socket == nil {
				continue
			}
			if err := c.socket.SetSilent(silent); err != nil && silent {
				err = fmt.Errorf("the fault %q cannot silence the open connection to %s: %w", t.fault, k.To, err)
				warnings = append(warnings, func() { c.warn(err) })
			}
		}
	}
	r.mu.Unlock()
	for _, warn := range warnings {
		warn()
	}
}
