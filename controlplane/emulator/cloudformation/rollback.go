package cloudformation

import (
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// rollBack reverts a failed creation or update.
func (o *operationRun) rollBack() {
	stack := o.stack.GetStack()
	if status.OfStack(stack) == status.RollbackInProgress {
		failed := o.discard(o.deletionOrder(), func(r *statev1.StackResource) bool {
			return r.GetDeletionPolicy() == "Retain" && !o.stack.GetOperation().GetRetainExceptOnCreate() && r.GetState().GetPhysicalId() != ""
		})
		stack.DeletionTime, stack.ChangeSetId = new(o.server.now()), nil
		if why := failedTo("delete", failed...) + o.putAllBack(); why != "" {
			o.finish(status.RollbackFailed, why)
		} else {
			o.finish(status.RollbackComplete, "")
		}
		return
	}
	o.stack.Next = nil
	if err := o.loadVersion(o.stack.GetCurrent()); err != nil {
		o.finish(status.UpdateRollbackFailed, apierr.FromGRPC(err).Message)
		return
	}
	var failed []string
	for _, id := range o.creationOrder() {
		r := o.resources[id]
		// Do not fail the rollback yet if the error may be a conflict with a resource that the update
		// created. The cleanup phase deletes such resources, and reconcile then retries the restore.
		if err := o.restore(r); err != nil && !resource.MayBeInTheWay(r.GetType(), err) {
			failed = append(failed, id)
		}
	}
	if failed != nil {
		o.finish(status.UpdateRollbackFailed, failedTo("update", failed...))
		return
	}
	o.startCleanup(status.UpdateRollbackCleanup)
}

// restore returns a resource to its state before the update.
func (o *operationRun) restore(r *statev1.StackResource) error {
	before, now := r.GetBefore(), r.GetState()
	switch {
	case o.scope.Template.Resources[r.GetLogicalId()] == nil:
		// The update created this resource, so there is nothing to restore. The cleanup phase deletes it.
		return nil
	case before == nil:
		if status.OfResource(r).IsFailed() && now.GetPhysicalId() != "" {
			o.record(r, now.GetPhysicalId(), reached(status.UpdateComplete))
		}
		return nil
	case r.GetReplaced():
		// The update replaced this resource. The cleanup phase switches back to the old resource, once
		// nothing depends on the replacement.
		o.record(r, before.GetPhysicalId(), reached(status.UpdateComplete))
		return nil
	case o.retains(r):
		r.State, r.Before = before, nil
		o.record(r, before.GetPhysicalId(), progress{status.UpdateComplete, "Resource skipped during UpdateRollback"})
		return nil
	}
	step := o.step(r, nil)
	if err := step.Restore(now, before, status.OfResource(r).IsFailed()); err != nil {
		o.recordRefusal(r, before.GetPhysicalId(), status.UpdateInProgress, err)
		return err
	}
	// Restore the API's former definition now, because dependent resources need it. A failure is reported
	// at the end of the rollback.
	if r.GetType() == resource.RestAPI {
		o.putBack(o.entriesOf(r, o.key))
	}
	r.State, r.Before = step.State(before.GetDeclared()), nil
	o.noteOutdated(r.GetLogicalId(), before, r.GetState())
	// Keep the dependencies of both templates, in case the stack is deleted before the cleanup.
	r.DependsOn = united(r.GetDependsOn(), o.scope.Template.Dependencies(r.GetLogicalId()))
	// A nested stack whose update failed has already rolled itself back. Do not write another in-progress
	// event for it, because CDK would then no longer show its failure (see beginsNested).
	if r.GetType() == resource.NestedStack && status.OfResource(r) == status.UpdateFailed {
		o.record(r, before.GetPhysicalId(), reached(status.UpdateComplete))
	} else {
		o.record(r, before.GetPhysicalId(), reached(status.UpdateInProgress), reached(status.UpdateComplete))
	}
	return nil
}

// retains reports whether the caller has asked the operation to leave a resource alone.
func (o *operationRun) retains(r *statev1.StackResource) bool {
	return slices.Contains(o.stack.GetOperation().GetRetained(), r.GetLogicalId())
}
