package cloudformation

import (
	"context"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// keptFor is how long a deleted stack can be described, as on AWS.
const keptFor = 90 * 24 * time.Hour

// ClearDeleted removes the records of stacks that were deleted more than keptFor ago. The leader calls it
// periodically.
func ClearDeleted(ctx context.Context, cfg service.Config) error {
	cfg = cfg.WithDefaults()
	v, before := cfg.Cluster.StaleView(), service.FormatTimestamp(cfg.Now().Add(-keptFor))
	for r := range v.All(statev1.Type_TYPE_STACK) {
		stack, key := shownStack(r), state.KeyOf(r.GetKey())
		if status.OfStack(stack) != status.DeleteComplete || stack.GetDeletionTime() > before {
			continue
		}
		var keys []*statev1.Key
		for _, kind := range []statev1.Type{statev1.Type_TYPE_STACK_EVENT, statev1.Type_TYPE_CHANGE_SET} {
			for part := range v.List(kind, key.Account, key.Region, idOf(key)+"/") {
				keys = append(keys, part.GetKey())
			}
		}
		if claim := v.Get(claimKey(key, stack.GetStackName())); claim.GetStackEvent().GetStackId() == stack.GetStackId() {
			keys = append(keys, claim.GetKey())
		}
		// Delete the stack's own record last, so that the next call finds the remaining records if this
		// call fails.
		for some := range slices.Chunk(append(keys, r.GetKey()), 500) {
			if _, err := cfg.Cluster.Propose(ctx, &statev1.Txn{Deletes: some}); err != nil {
				return err
			}
		}
	}
	return nil
}
