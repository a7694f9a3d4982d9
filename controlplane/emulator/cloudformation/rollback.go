package cloudformation

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// rollBack goes back to what there was before a creation or an update.
func (o *operationRun) rollBack() {
	stack := o.stack.GetStack()
	if stack.GetStackStatus() == "ROLLBACK_IN_PROGRESS" {
		failed := o.discard(o.deletionOrder(), func(r *statev1.StackResource) bool {
			return r.GetDeletionPolicy() == "Retain" && !o.stack.GetOperation().GetRetainExceptOnCreate() && r.GetState().GetPhysicalId() != ""
		})
		stack.DeletionTime, stack.ChangeSetId = new(o.server.now()), nil
		if why := failedTo("delete", failed...) + o.putAllBack(); why != "" {
			o.turn("ROLLBACK_FAILED", why, true)
		} else {
			o.turn(rollbackComplete, "", true)
		}
		return
	}
	o.stack.Next = nil
	if err := o.of(o.stack.GetCurrent()); err != nil {
		o.turn(updateRollbackFailed, apierr.FromGRPC(err).Message, true)
		return
	}
	var failed []string
	for _, id := range o.creationOrder() {
		r := o.resources[id]
		if err := o.restore(r); err != nil && !resource.MayBeInTheWay(r.GetType(), err) { // else reconcile tries again
			failed = append(failed, id)
		}
	}
	if failed != nil {
		o.turn(updateRollbackFailed, failedTo("update", failed...), true)
		return
	}
	o.turn(rollbackCleanup, "", o.pauses())
}

// restore makes a resource what it was before an update.
func (o *operationRun) restore(r *statev1.StackResource) error {
	before, now := r.GetBefore(), r.GetState()
	switch {
	case o.scope.Template.Resources[r.GetLogicalId()] == nil: // the cleanup deletes it
		return nil
	case before == nil:
		if strings.HasSuffix(r.GetStatus(), "_FAILED") && now.GetPhysicalId() != "" {
			o.keep(r, now.GetPhysicalId(), "UPDATE_COMPLETE")
		}
		return nil
	case r.GetReplaced(): // the cleanup goes back to the old one, when nothing needs the new one any more
		o.keep(r, before.GetPhysicalId(), "UPDATE_COMPLETE")
		return nil
	case o.retains(r):
		r.State, r.Before = before, nil
		o.keep(r, before.GetPhysicalId(), "UPDATE_COMPLETE Resource skipped during UpdateRollback")
		return nil
	}
	step := o.step(r, nil)
	if err := step.Restore(now, before, strings.HasSuffix(r.GetStatus(), "_FAILED")); err != nil {
		o.refuse(r, before.GetPhysicalId(), "UPDATE", err)
		return err
	}
	if r.GetType() == resource.RestAPI { // what depends on it needs the former definition; the end of the rollback tells of a failure
		o.putBack(o.entriesOf(r, o.key))
	}
	r.State, r.Before = step.State(before.GetDeclared()), nil
	o.noteOutdated(r.GetLogicalId(), before, r.GetState())
	r.DependsOn = united(r.GetDependsOn(), o.scope.Template.Dependencies(r.GetLogicalId())) // for a deletion before the cleanup
	if r.GetType() == resource.NestedStack && r.GetStatus() == "UPDATE_FAILED" {            // it has rolled itself back; see beginsNested
		o.keep(r, before.GetPhysicalId(), "UPDATE_COMPLETE")
	} else {
		o.keep(r, before.GetPhysicalId(), "UPDATE_IN_PROGRESS", "UPDATE_COMPLETE")
	}
	return nil
}

// retains reports whether the caller has asked the operation to leave a resource alone.
func (o *operationRun) retains(r *statev1.StackResource) bool {
	return slices.Contains(o.stack.GetOperation().GetRetained(), r.GetLogicalId())
}
