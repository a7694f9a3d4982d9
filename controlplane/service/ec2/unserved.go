package ec2

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// unservedWarnings returns a warning for each new subnet of an execute-api endpoint that is in an
// availability zone without an edge. before is nil if the endpoint is new.
// The endpoint's names resolve to its address in that zone too, but nothing listens there.
func (w *vpcWrite) unservedWarnings(before, after *statev1.VpcEndpoint) (warnings []string) {
	if !dnschange.ServesAPIs(after) {
		return nil
	}
	for _, id := range after.GetEndpoint().GetSubnetIds() {
		if slices.Contains(before.GetEndpoint().GetSubnetIds(), id) {
			continue
		}
		subnet := w.view.Get(w.child(statev1.Type_TYPE_SUBNET, id)).GetSubnet()
		if zone := subnet.GetAvailabilityZone(); lacksEdge(w.view, zone) {
			warnings = append(warnings, fmt.Sprintf(
				"no edge serves the availability zone %s, so connections to the endpoint in %s are refused: "+
					"use subnets in other zones, or start an edge in that zone", zone, id))
		}
	}
	return warnings
}

// lacksEdge reports whether the cluster has edges, but none for an availability zone.
func lacksEdge(v *state.View, zone string) bool {
	found := false
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		place := r.GetPlace()
		if place.GetKind() != "edge" || state.IsRetired(place) {
			continue
		}
		if place.GetAz() == "" || partition.Covers(strings.Split(place.GetAz(), ","), zone) {
			return false
		}
		found = true
	}
	return found
}
