package state

import (
	"slices"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// IsHeldFault reports whether a record is a held fault, which is a fault that a running command or a supervisor must remove
// when its time is over. Without that process, the fault would last forever.
func IsHeldFault(r *statev1.Record) bool {
	return r.GetOutage().GetIsHeld() || r.GetDnsFault().GetIsHeld()
}

// heldFaults returns the keys of the records for which IsHeldFault is true.
func (v *View) heldFaults() (keys []*statev1.Key) {
	for _, r := range slices.Concat(v.Where(statev1.Type_TYPE_OUTAGE, IsHeldFault), v.Where(statev1.Type_TYPE_DNS_FAULT, IsHeldFault)) {
		keys = append(keys, r.GetKey())
	}
	return keys
}
