package admin

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Two commands can run programs under identical faults at the same time. They share one record, which lists them as its holders.

// holdersAfter returns the holders of a fault that takes the place of an earlier one, which may be nil. holder may be empty.
func holdersAfter(earlier, added *adminv1.DnsFault, holder string) []string {
	if holder == "" {
		return nil
	}
	if earlier == nil || fault.Words(earlier) != fault.Words(added) {
		return []string{holder}
	}
	return append(slices.Clip(earlier.GetHolders()), holder)
}

// release removes a holder from a fault's record, and reports whether the fault stays in force for other holders.
func release(txn *statev1.Txn, r *statev1.Record, holder string) (isStillHeld bool) {
	changed := proto.CloneOf(r)
	var holders *[]string
	if stored := changed.GetOutage(); stored != nil {
		holders = &stored.Holders
	} else {
		holders = &changed.GetDnsFault().Holders
	}
	*holders = slices.DeleteFunc(*holders, func(other string) bool { return other == holder })
	if holder == "" || len(*holders) == 0 {
		return false
	}
	txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
	txn.Puts = append(txn.Puts, &statev1.Record{Key: r.GetKey(), Value: changed.GetValue()})
	return true
}
