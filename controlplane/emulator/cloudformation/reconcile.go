package cloudformation

import (
	"slices"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/template"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// noteOutdated notes which properties refer to a resource that has come back with another id or other attributes.
func (o *operationRun) noteOutdated(id string, was, now *statev1.StackResourceState) {
	before, after := tree.Decode(was.GetAttributes()), tree.Decode(now.GetAttributes())
	if was.GetPhysicalId() == now.GetPhysicalId() && tree.Same(before, after) {
		return
	}
	for other, d := range o.scope.Template.Resources {
		var outdated []string
		for name, v := range d.Properties {
			_ = o.scope.Template.Mentions(v, func(to template.Reference) { // it has been deployed
				if to.ID == id && (was.GetPhysicalId() != now.GetPhysicalId() || !tree.Same(before[to.Attribute], after[to.Attribute])) {
					outdated = append(outdated, name)
				}
			})
		}
		if r := o.resources[other]; r != nil && outdated != nil {
			r.Outdated = united(r.GetOutdated(), outdated)
			o.save(r)
		}
	}
}

// reconcile ends a rollback whose cleanup has deleted the new resources. It returns what keeps it from that.
func (o *operationRun) reconcile() (why string) {
	var failed []string
	for _, id := range o.creationOrder() {
		if r := o.resources[id]; r.GetBefore() != nil && o.restore(r) != nil { // a new one was in its way
			failed = append(failed, id)
		}
	}
	if failed != nil {
		return failedTo("update", failed...)
	}
	if why := o.putAllBack(); why != "" {
		return why
	}
	for _, id := range o.creationOrder() {
		r := o.resources[id]
		if len(r.GetOutdated()) > 0 && !o.retains(r) {
			if err := o.follow(r); err != nil {
				o.recordRefusal(r, r.GetState().GetPhysicalId(), status.UpdateInProgress, err)
				return failedTo("update", id)
			}
		}
		if len(r.GetOutdated()) > 0 {
			r.Outdated = nil
			o.save(r)
		}
	}
	return ""
}

// follow evaluates the outdated properties of a resource again. It replaces nothing.
func (o *operationRun) follow(r *statev1.StackResource) error {
	id, was, outdated := r.GetLogicalId(), r.GetState(), r.GetOutdated()
	_, now, _, err := evaluated(o.scope, id)
	if err != nil {
		return err
	}
	now = tree.Merged(tree.Decode(was.GetProperties()), tree.Only(withTags(o.scope, id, now, o.stack.GetCurrent().GetTags()), outdated...))
	if change := resource.Compare(r.GetType(), was, now); len(change.Properties) == 0 || change.Replaces && !change.Sole {
		return nil
	}
	step := o.step(r, nil)
	if err := step.Update(was, now); err != nil {
		return err
	}
	r.State, r.Outdated = step.State(tree.String(tree.Merged(tree.Decode(was.GetDeclared()), tree.Only(publicOf(o.scope, id), outdated...)))), nil
	o.noteOutdated(id, was, r.GetState())
	o.record(r, was.GetPhysicalId(), reached(status.UpdateInProgress), reached(status.UpdateComplete))
	return nil
}

func united(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
