package elbv2

import (
	"slices"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// updateNames brings the DNS names of the existing load balancers that a write affects up to date. A name lists the
// balancer's interfaces, except those in the empty zones of a network load balancer.
func (w *write) updateNames() {
	var done []string
	for _, put := range slices.Clone(w.txn.Puts) {
		var before *statev1.Record
		if put.GetLoadBalancer() != nil {
			before = w.view.Get(state.KeyOf(put.GetKey()))
		} else if put.GetTargetGroup() != nil {
			before = balancing.UserOf(w.view, put)
		}
		if before != nil && !slices.Contains(done, recordID(before)) {
			done = append(done, recordID(before))
			w.updateName(before)
		}
	}
}

func (w *write) updateName(before *statev1.Record) {
	after := w.open(before).GetLoadBalancer()
	empty := balancing.EmptyZones(w.view, after, func(arn string) *statev1.Record {
		for _, put := range w.txn.Puts {
			if put.GetTargetGroup().GetGroup().GetTargetGroupArn() == arn {
				return put
			}
		}
		return w.find(arn)
	})
	for _, i := range after.GetInterfaces() {
		i.Withdrawn = empty[i.GetZone()]
	}
	w.publishName(before.GetLoadBalancer(), after)
}
