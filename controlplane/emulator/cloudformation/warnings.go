package cloudformation

import (
	"fmt"
	"slices"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/state"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxWarnings limits the warning events of one operation.
const maxWarnings = 20

// reportWarnings adds an event for each thing in the stack that would fail on AWS. It runs once all resources are
// deployed, because a later resource, such as a function's permission, can complete an earlier one. For the same
// reason, the root stack reports for its nested stacks.
func (o *operationRun) reportWarnings() {
	if o.stack.GetStack().GetRootId() != "" {
		return
	}
	v := o.server.cfg.Cluster.StaleView()
	findings := leniency.Find(v, o.key.Account)
	if len(findings) == 0 {
		return
	}
	ids := o.physicalIDs(v)
	findings = slices.DeleteFunc(findings, func(f leniency.Finding) bool { return !slices.ContainsFunc(ids, f.Concerns) })
	var events []*cfnv1.StackEvent
	for i, f := range findings {
		e := o.server.stackEvent(o.stack)
		events = append(events, e)
		if i == maxWarnings {
			e.ResourceStatusReason = new(resource.Warning + fmt.Sprintf("%d more things would fail on AWS. Run postern warnings.", len(findings)-i))
			break
		}
		e.ResourceStatusReason = new(resource.Warning + f.Message)
	}
	if len(events) > 0 {
		o.commit(events, func(*state.View) (*statev1.Txn, error) { return &statev1.Txn{}, nil })
	}
}

// physicalIDs returns the IDs of the resources in the stack and in its nested stacks.
func (o *operationRun) physicalIDs(v *state.View) []string {
	var ids []string
	for stack := range v.List(statev1.Type_TYPE_STACK, o.key.Account, o.key.Region, "") {
		key := state.KeyOf(stack.GetKey())
		if key != o.key && stack.GetStack().GetStack().GetRootId() != o.stack.GetStack().GetStackId() {
			continue
		}
		for _, r := range resourcesOf(v, key) {
			if id := r.GetState().GetPhysicalId(); id != "" {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
