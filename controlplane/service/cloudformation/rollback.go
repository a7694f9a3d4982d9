package cloudformation

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/service/cloudformation/tree"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// The rollback of an update has AWS's order: it restores what the update has changed, and then the cleanup deletes what
// it has made. That order alone loses whatever a new resource has taken over from an old one, so reconcile follows it.

// rollBack goes back to what there was before a creation or an update.
func (o *operationRun) rollBack() {
	stack := o.stack.GetStack()
	if stack.GetStackStatus() == "ROLLBACK_IN_PROGRESS" {
		failed := o.discard(o.deletionOrder(), func(r *statev1.StackResource) bool {
			return r.GetDeletionPolicy() == "Retain" && !o.stack.GetOperation().GetRetainExceptOnCreate() && r.GetState().GetPhysicalId() != ""
		})
		stack.DeletionTime, stack.ChangeSetId = new(o.server.now()), nil
		if failed != nil {
			o.turn("ROLLBACK_FAILED", failedTo("delete", failed...), true)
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
	hasNew := false
	for id, r := range o.resources {
		hasNew = hasNew || r.GetReplaced() || o.scope.Template.Resources[id] == nil && r.GetState().GetPhysicalId() != ""
	}
	var failed []string
	for _, id := range o.deletionOrder() {
		r := o.resources[id]
		if err := o.restore(r, hasNew); err != nil && (!hasNew || !resource.MayBeInTheWay(r.GetType(), err)) { // else reconcile tries again
			failed = append(failed, id)
		}
	}
	if failed != nil {
		o.turn(updateRollbackFailed, failedTo("update", failed...), true)
		return
	}
	o.turn(rollbackCleanup, "", o.pauses())
}

// restore makes a resource what it was before an update. hasNew means that the cleanup has resources to delete.
func (o *operationRun) restore(r *statev1.StackResource, hasNew bool) error {
	before, now := r.GetBefore(), r.GetState()
	switch {
	case before == nil: // unchanged, or new: the cleanup deletes that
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
	if err := step.Restore(now, before, strings.HasSuffix(r.GetStatus(), "_FAILED"), hasNew); err != nil {
		o.refuse(r, before.GetPhysicalId(), "UPDATE", err)
		return err
	}
	o.noteDisplaced(r, now)
	r.State, r.Before = step.State(before.GetDeclared()), nil
	o.keep(r, before.GetPhysicalId(), "UPDATE_IN_PROGRESS", "UPDATE_COMPLETE")
	return nil
}

// retains reports whether the caller has asked the operation to leave a resource alone.
func (o *operationRun) retains(r *statev1.StackResource) bool {
	return slices.Contains(o.stack.GetOperation().GetRetained(), r.GetLogicalId())
}

// touched reports whether the operation has done something to a resource.
func (o *operationRun) touched(id string) bool {
	return o.resources[id].GetOperation() == o.id
}

// noteDisplaced writes down what other resources have lost with a state of one that has been undone.
func (o *operationRun) noteDisplaced(r *statev1.StackResource, undone *statev1.StackResourceState) {
	claim := resource.ClaimOf(r.GetType(), undone)
	for id, other := range o.resources {
		if other == r || o.scope.Template.Resources[id] == nil || other.GetState().GetPhysicalId() == "" {
			continue
		}
		lost, ok := claim.Displaces(other.GetType(), cmp.Or(other.GetBefore(), other.GetState()), o.touched(id))
		if !ok {
			continue
		}
		if lost != nil {
			other.State = without(other.GetState(), lost)
		} else if !o.step(other, nil).IsThere(other.GetState()) {
			other.Status = deleteComplete
		} else {
			continue
		}
		other.Operation = o.id
		o.write(nil, []*statev1.Record{resourceRecord(o.key, other)})
	}
}

// reconcile ends a rollback whose cleanup has deleted the new resources. It returns those that it can't bring back.
func (o *operationRun) reconcile() (failed []string) {
	for _, id := range o.deletionOrder() {
		if r := o.resources[id]; r.GetBefore() != nil && o.restore(r, false) != nil {
			failed = append(failed, id)
		}
	}
	order, _ := o.scope.Template.Order() // it has been deployed
	for _, id := range order {
		r := o.resources[id]
		if failed == nil && r != nil && !o.retains(r) && slices.ContainsFunc(append(r.GetDependsOn(), id), o.touched) && !o.renew(r) {
			failed = append(failed, id)
		}
	}
	return failed
}

// renew gives a resource what it has lost, and the values that its references have after the rollback: what is restored
// may get another id or name. It replaces nothing.
func (o *operationRun) renew(r *statev1.StackResource) (ok bool) {
	id, was := r.GetLogicalId(), r.GetState()
	gone, public := r.GetStatus() == deleteComplete, tree.String(publicOf(o.scope, id))
	_, now, _, err := evaluated(o.scope, id)
	if err != nil || !gone && public == was.GetDeclared() {
		return true
	}
	now = withTags(o.scope, id, now, o.stack.GetCurrent().GetTags())
	step := o.step(r, nil)
	switch change := resource.Compare(r.GetType(), was, now); {
	case gone:
		err = step.Create(tree.Merged(tree.Decode(was.GetProperties()), now)) // with the name that it had
	case len(change.Properties) == 0 || change.Replaces && !change.Sole:
		return true
	default:
		err = step.Update(was, now)
	}
	if err != nil {
		o.keep(r, was.GetPhysicalId(), "UPDATE_IN_PROGRESS", "UPDATE_FAILED "+o.refusal(err))
		return false
	}
	r.State = step.State(public)
	if !gone { // the definition of an API takes the place of its parts
		o.noteDisplaced(r, r.GetState())
	}
	o.keep(r, was.GetPhysicalId(), "UPDATE_IN_PROGRESS", "UPDATE_COMPLETE")
	return true
}

// without returns a state that lacks some properties.
func without(state *statev1.StackResourceState, names []string) *statev1.StackResourceState {
	state = proto.CloneOf(state)
	for _, stored := range []*string{&state.Properties, &state.Declared} {
		all := tree.Decode(*stored)
		maps.DeleteFunc(all, func(name string, _ any) bool { return slices.Contains(names, name) })
		*stored = tree.String(all)
	}
	return state
}
