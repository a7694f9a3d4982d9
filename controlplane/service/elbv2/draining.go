package elbv2

import (
	"context"
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// beginDraining records that a target has left a group. A target that gets no traffic has nothing to drain, and the
// DNS profile instant has no delays.
func (w *write) beginDraining(g *statev1.TargetGroup, target *elbv2v1.TargetDescription) {
	if w.view.Settings().GetDnsProfile() == "instant" || balancing.UserOf(w.view, w.find(g.GetGroup().GetTargetGroupArn())) == nil {
		return
	}
	delay := balancing.Seconds(g, loadbalancer.DeregistrationDelay)
	until := dnschange.Now(w.cfg.Config, w.view).Add(delay)
	g.Draining = append(g.Draining, &statev1.DrainingTarget{Target: target, Until: until.UnixNano()})
	g.Draining = g.Draining[max(0, len(g.Draining)-maxTargets):]
}

// withoutDrained returns a copy of a group's record without the targets whose delay has passed.
func withoutDrained(r *statev1.Record, now time.Time) *statev1.Record {
	r = proto.CloneOf(r)
	g := r.GetTargetGroup()
	g.Draining = slices.DeleteFunc(g.Draining, func(d *statev1.DrainingTarget) bool { return d.GetUntil() <= now.UnixNano() })
	return r
}

// firstDrained is the key under which a View stores the instant at which its first target has drained.
type firstDrained struct{}

// ExpireDraining removes the deregistered targets whose delay has passed, which ends their connections. Only the leader
// may call it.
func ExpireDraining(ctx context.Context, cfg service.Config) error {
	stale := cfg.Cluster.StaleView()
	first := state.Memoize(stale, firstDrained{}, func(v *state.View) int64 {
		first := int64(math.MaxInt64)
		for r := range v.All(statev1.Type_TYPE_TARGET_GROUP) {
			for _, d := range r.GetTargetGroup().GetDraining() {
				first = min(first, d.GetUntil())
			}
		}
		return first
	})
	if first > dnschange.Now(cfg, stale).UnixNano() {
		return nil
	}
	_, err := service.Commit(ctx, cfg, func(v *state.View) (*statev1.Txn, error) {
		txn := &statev1.Txn{}
		for r := range v.All(statev1.Type_TYPE_TARGET_GROUP) {
			after := withoutDrained(r, dnschange.Now(cfg, v)).GetTargetGroup()
			if len(after.GetDraining()) < len(r.GetTargetGroup().GetDraining()) {
				proto.Merge(txn, service.ReplaceTxn(r, after))
			}
		}
		if len(txn.GetPuts()) == 0 {
			return nil, nil
		}
		return txn, nil
	})
	return err
}
