package agreement

import (
	"slices"
)

// change is a modification of a world that can be reverted.
type change struct {
	name string
	// subject names the setting that the change modifies. Two changes with the same subject are never active together.
	// The default is the change's name.
	subject string
	apply   func(w *world) (revert func())
	// affects is a request that the change affects, or may affect if the change has random parameters.
	affects request
	// stopsAt is the kind of the hop at which that request is then stopped. If it is "", any outcome is possible.
	stopsAt string
	// survives is set if that request must still succeed.
	survives bool
}

func (c *change) String() string { return c.name }

// exposedBy returns the directed request of the change.
func (c *change) exposedBy() request {
	return c.affects.aiming(goal{row: "change " + c.name, stopsAt: c.stopsAt, anyOutcome: c.stopsAt == "" && !c.survives})
}

var changes = slices.Concat(networkChanges, peeringChanges, balancerChanges, apiChanges, routingChanges, ruleChanges, resolverChanges)

// revocations names the changes that are made during each fault. They stop a request at hops of different kinds.
var revocations = []string{
	"resource policy denies",
	"endpoint admits nobody",
	"ACL denies requests",
	"ALB answers by itself",
	"NLB has no targets",
	"private DNS is off",
}

type appliedChange struct {
	*change
	revert func()
}

func (w *world) canApply(c *change) bool {
	return !slices.ContainsFunc(w.applied, func(a appliedChange) bool {
		return a.change == c || a.subject != "" && a.subject == c.subject
	})
}

func (w *world) apply(c *change) { w.applied = append(w.applied, appliedChange{c, c.apply(w)}) }

// revert reverts the change at an index of w.applied.
func (w *world) revert(i int) {
	w.applied[i].revert()
	w.applied = slices.Delete(w.applied, i, i+1)
}
