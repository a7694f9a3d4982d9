package cloudformation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/template"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// creationOrder returns resources, each after those that it depends on.
func (o *operationRun) creationOrder() []string {
	// The dependencies of two templates may form a circle.
	order, _ := template.Ordered(slices.Sorted(maps.Keys(o.resources)), func(id string) []string { return o.resources[id].GetDependsOn() })
	return order
}

func (o *operationRun) deletionOrder() []string {
	order := o.creationOrder()
	slices.Reverse(order)
	return order
}

// remove deletes a state of a resource by the call of its service.
func (o *operationRun) remove(r *statev1.StackResource, state *statev1.StackResourceState) error {
	if state.GetPhysicalId() == "" {
		return nil
	}
	others := slices.DeleteFunc(slices.Collect(maps.Values(o.resources)), func(other *statev1.StackResource) bool { return other == r })
	return o.step(r, nil).Remove(state, others)
}

// discard deletes resources, and returns those that their services keep. What a service refuses is asked for again
// when others have gone: the order knows only the dependencies that templates have declared.
func (o *operationRun) discard(ids []string, kept func(*statev1.StackResource) bool) (failed []string) {
	refused := map[string]error{}
	for count := 0; len(ids) != count; {
		count = len(ids)
		ids = slices.DeleteFunc(ids, func(id string) bool {
			if r := o.resources[id]; refused[id] == nil || resource.MayBeInTheWay(r.GetType(), refused[id]) {
				refused[id] = o.discardOne(r, kept(r))
			}
			return refused[id] == nil
		})
	}
	for _, id := range ids {
		o.record(o.resources[id], o.resources[id].GetState().GetPhysicalId(), progress{status.DeleteFailed, o.handleRefusal(refused[id])})
	}
	return ids
}

func (o *operationRun) discardOne(r *statev1.StackResource, kept bool) error {
	physical := r.GetState().GetPhysicalId()
	if r.GetReplaced() { // by an update that has failed
		o.dispose(r, kept)
	}
	switch {
	case kept:
		o.retain(r)
		return nil
	case physical == "": // it was never made
		o.forget(r)
		return nil
	case status.OfResource(r) != status.DeleteInProgress:
		o.record(r, physical, reached(status.DeleteInProgress))
	}
	err := o.remove(r, r.GetState())
	if err != nil {
		o.handleRefusal(err)
		return err
	}
	o.forget(r, resourceEvent(r, physical, status.DeleteComplete))
	return nil
}

// failedTo returns the reason of a stack some of whose resources have failed, "" if none has.
func failedTo(verb string, ids ...string) string {
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf("The following resource(s) failed to %s: [%s]. ", verb, strings.Join(ids, ", "))
}

// delete deletes all resources, and with them the stack.
func (o *operationRun) delete() {
	failed := o.discard(o.deletionOrder(), func(r *statev1.StackResource) bool {
		return o.retains(r) || strings.HasPrefix(r.GetDeletionPolicy(), "Retain")
	})
	why := failedTo("delete", failed...)
	if o.stack.GetOperation().GetDeleteOnFailure() { // in the place of a rollback
		why += o.putAllBack()
	}
	if why != "" {
		o.finish(status.DeleteFailed, why)
		return
	}
	stack := o.stack.GetStack()
	stack.DeletionTime, stack.ChangeSetId = new(o.server.now()), nil
	o.finish(status.DeleteComplete, "")
}

// dispose deletes the one of a replacement that the stack doesn't go on with: r.Before. If its service
// keeps it, it is no part of the stack any more.
func (o *operationRun) dispose(r *statev1.StackResource, kept bool) (ok bool) {
	eventOf := func(s status.Status) *cfnv1.StackEvent {
		e := resourceEvent(r, r.GetBefore().GetPhysicalId(), s)
		e.ResourceProperties = nil // which are those of the other one
		return e
	}
	events := []*cfnv1.StackEvent{eventOf(status.DeleteSkipped)}
	var err error
	if !kept {
		events = []*cfnv1.StackEvent{eventOf(status.DeleteInProgress), eventOf(status.DeleteComplete)}
		if err = o.remove(r, r.GetBefore()); err != nil {
			events[1].ResourceStatus, events[1].ResourceStatusReason = status.DeleteFailed.Proto(), new(o.handleRefusal(err))
		}
	}
	r.Before, r.Replaced = nil, false
	o.save(r, events...)
	return err == nil
}

// cleanUp deletes what an update, or its rollback, has left behind. What can't be deleted stays.
func (o *operationRun) cleanUp() {
	back, whole := o.status() == status.UpdateRollbackCleanup, true
	o.stack.Current, o.stack.Next = cmp.Or(o.stack.GetNext(), o.stack.GetCurrent()), nil
	if err := o.loadVersion(o.stack.GetCurrent()); err != nil {
		o.finish(status.UpdateFailed, apierr.FromGRPC(err).Message)
		return
	}
	var failed []string
	for _, id := range o.deletionOrder() {
		r := o.resources[id]
		was := proto.CloneOf(r)
		if r.GetType() == resource.NestedStack && r.GetState().GetPhysicalId() != "" {
			step := o.step(r, nil)
			if err := step.CleanUp(r.GetState()); err != nil {
				o.handleRefusal(err)
				if whole = false; back { // its own rollback has failed, and goes on with this one
					r.Before, failed = r.GetState(), append(failed, id)
				}
			}
			if r.State = step.State(r.GetState().GetDeclared()); back {
				o.noteOutdated(id, was.GetState(), r.GetState())
			}
		}
		if o.scope.Template.Resources[id] == nil {
			whole = len(o.discard([]string{id}, func(r *statev1.StackResource) bool {
				return r.GetDeletionPolicy() == "Retain" || r.GetDeletionPolicy() == "RetainExceptOnCreate" && !back
			})) == 0 && whole
			continue
		}
		if r.GetReplaced() {
			if back {
				r.State, r.Before = r.GetBefore(), r.GetState()
			}
			whole = o.dispose(r, !back && r.GetUpdateReplacePolicy() != "Delete") && whole
		}
		if r.DependsOn = o.scope.Template.Dependencies(id); !back {
			r.Before = nil
		} else if d, _, _, err := evaluated(o.scope, id); err == nil {
			r.DeletionPolicy, r.UpdateReplacePolicy = d.GetDeletionPolicy(), d.GetUpdateReplacePolicy()
		}
		if !proto.Equal(was, r) {
			o.save(r)
		}
	}
	why := failedTo("update", failed...)
	if back && why == "" {
		why = o.reconcile()
	}
	switch {
	case why != "":
		o.finish(status.UpdateRollbackFailed, why)
	case back:
		show(o.stack.GetStack(), o.scope.Template, o.stack.GetCurrent())
		_ = o.outputs() // which only a paused update has changed; they were evaluated before
		o.finish(status.UpdateRollbackComplete, "")
	case !whole:
		o.finish(status.UpdateComplete, "Update successful. One or more resources could not be deleted.")
	default:
		o.finish(status.UpdateComplete, "")
	}
}
