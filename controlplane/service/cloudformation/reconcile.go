package cloudformation

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/service/cloudformation/template"
	"github.com/posternhq/postern/controlplane/service/cloudformation/tree"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// AWS's order of a rollback loses whatever a new resource has taken over from an old one: the old one is restored first,
// and the deletion of the new one takes the thing away again. So each step of a rollback notes the damage in the
// records of the others, also of nested stacks, and reconcile repairs it at the end.

// member is a resource in a family of nested stacks.
type member struct {
	key   state.Key
	stack string // its id
	*statev1.StackResource
}

// family returns the resources of the stack, and of all that have the same root.
func (o *operationRun) family() (all []member) {
	v, own := o.server.cfg.Cluster.StaleView(), o.stack.GetStack()
	root := cmp.Or(own.GetRootId(), own.GetStackId())
	for r := range v.List(statev1.Type_TYPE_STACK, o.key.Account, o.key.Region, "") {
		if stack := shownStack(r); stack.GetStackId() == root || stack.GetRootId() == root {
			for one := range v.List(statev1.Type_TYPE_STACK_RESOURCE, o.key.Account, o.key.Region, idOf(state.KeyOf(r.GetKey()))+"/") {
				all = append(all, member{state.KeyOf(one.GetKey()), stack.GetStackId(), one.GetStackResource()})
			}
		}
	}
	return all
}

// damage returns what a rollback has done to a resource.
func (o *operationRun) damage(id string) *statev1.StackResourceDamage {
	return o.server.cfg.Cluster.StaleView().Get(resourceKey(o.key, id)).GetStackResource().GetDamage()
}

// note adds to the damage of a resource or, with nil, ends it.
func (o *operationRun) note(key state.Key, more *statev1.StackResourceDamage) {
	o.commit(nil, func(v *state.View) (*statev1.Txn, error) {
		r := proto.CloneOf(v.Get(key).GetStackResource())
		if was := r.GetDamage(); more == nil {
			r.Damage = nil
		} else {
			r.Damage = &statev1.StackResourceDamage{Lost: united(was.GetLost(), more.GetLost()), Outdated: united(was.GetOutdated(), more.GetOutdated())}
		}
		return &statev1.Txn{Puts: []*statev1.Record{state.NewRecord(key, r)}}, nil
	})
}

// noteDisplaced notes what others lose when a state of a resource is undone, and reports whether any does.
func (o *operationRun) noteDisplaced(r *statev1.StackResource, undone *statev1.StackResourceState) (found bool) {
	undoing := resource.UndoingOf(r.GetType(), undone)
	if undoing.IsHarmless() {
		return false
	}
	family := o.family()
	for _, m := range family {
		lost := undoing.Displaces(m.GetType(), cmp.Or(m.GetBefore(), m.GetState()))
		if len(lost) == 0 || m.key == resourceKey(o.key, r.GetLogicalId()) {
			continue
		}
		found = true
		o.note(m.key, &statev1.StackResourceDamage{Lost: lost})
		for m.stack != o.stack.GetStack().GetStackId() { // its stack may have ended its part, or have had none
			outer := slices.IndexFunc(family, func(outer member) bool {
				return outer.GetState().GetPhysicalId() == m.stack && outer.GetType() == resource.NestedStack
			})
			if outer < 0 {
				break
			}
			m = family[outer]
			o.note(m.key, &statev1.StackResourceDamage{Lost: []string{resource.Whole}})
		}
	}
	return found
}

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
		if outdated != nil && o.resources[other] != nil {
			o.note(resourceKey(o.key, other), &statev1.StackResourceDamage{Outdated: outdated})
		}
	}
}

// reconcile ends a rollback whose cleanup has deleted the new resources. It returns those that it can't bring back.
func (o *operationRun) reconcile() (failed []string) {
	for _, id := range o.creationOrder() {
		if r := o.resources[id]; r.GetBefore() != nil && o.restore(r) != nil {
			failed = append(failed, id)
		}
	}
	for _, id := range o.creationOrder() {
		r, damage := o.resources[id], o.damage(id)
		if failed != nil || damage == nil {
			continue
		}
		if o.scope.Template.Resources[id] != nil && !o.retains(r) {
			if err := o.renew(r, damage); err != nil {
				o.refuse(r, r.GetState().GetPhysicalId(), "UPDATE", err)
				return []string{id}
			}
		}
		o.note(resourceKey(o.key, id), nil)
	}
	return failed
}

// renew repairs the damage of a resource.
func (o *operationRun) renew(r *statev1.StackResource, damage *statev1.StackResourceDamage) error {
	id, was := r.GetLogicalId(), r.GetState()
	_, now, _, err := evaluated(o.scope, id)
	if err != nil && len(damage.GetOutdated()) > 0 {
		return err
	}
	step := o.step(r, nil)
	did, err := step.Renew(was, damage.GetLost(), tree.Only(withTags(o.scope, id, now, o.stack.GetCurrent().GetTags()), damage.GetOutdated()...))
	if err != nil || !did {
		return err
	}
	r.State = step.State(tree.String(tree.Merged(tree.Decode(was.GetDeclared()), tree.Only(publicOf(o.scope, id), damage.GetOutdated()...))))
	if strings.HasSuffix(r.GetType(), "::RestApi") { // whose definition has replaced its parts
		o.noteDisplaced(r, r.GetState())
	}
	o.noteOutdated(id, was, r.GetState())
	o.keep(r, was.GetPhysicalId(), "UPDATE_IN_PROGRESS", "UPDATE_COMPLETE")
	return nil
}

func united(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
