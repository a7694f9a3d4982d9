package cloudformation

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/template"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// cancelled is why an update ends that its caller doesn't want any more.
const cancelled = "User Initiated"

// apply deploys the next version of the stack, and chooses the status that follows.
func (o *operationRun) apply() {
	operation := o.stack.GetOperation()
	current := o.status()
	creates := current == status.CreateInProgress
	hasFormerVersion := o.stack.GetCurrent() != nil
	why := o.deployAll()
	switch {
	case o.err != nil:
	case current == status.ImportInProgress:
		o.finishImport(why)
	case why == "" && creates:
		o.stack.Current = o.stack.GetNext()
		o.stack.Next = nil
		o.finish(status.CreateComplete, "")
	case why == "":
		o.stack.Stack.LastUpdatedTime = new(o.server.now())
		o.startCleanup(status.UpdateCleanup)
	case why == cancelled && hasFormerVersion:
		o.setStatus(status.UpdateRollbackInProgress, why)
	case operation.GetDisableRollback() || !creates && !hasFormerVersion:
		o.finish(current.Failure(), why)
	case operation.GetDeleteOnFailure():
		o.setStatus(status.DeleteInProgress, why)
	case creates:
		o.setStatus(status.RollbackInProgress, why+"Rollback requested by user.")
	default:
		o.setStatus(status.UpdateRollbackInProgress, why)
	}
}

// applyVerbs names the action of each status in the reason for a failure.
var applyVerbs = map[status.Status]string{
	status.CreateInProgress: "create",
	status.UpdateInProgress: "update",
	status.ImportInProgress: "import",
}

// deployAll makes and changes the resources of the next version in their order. It returns what keeps it from that.
func (o *operationRun) deployAll() (why string) {
	errorReason := func(err error) string { return "[Error] " + apierr.FromGRPC(err).Message + " " }
	if err := o.loadVersion(o.stack.GetNext()); err != nil {
		return errorReason(err)
	}
	order, err := o.scope.Template.Order()
	if err != nil {
		return errorReason(err)
	}
	if err := o.server.exported(o.ctx, o.scope); err != nil {
		return apierr.FromGRPC(err).Message + ". "
	}
	if o.status() != status.CreateInProgress {
		if why := o.undeletable(); why != "" {
			return why
		}
	}
	for _, id := range order {
		if o.unwanted() {
			return cancelled
		}
		if !o.deployResource(id) {
			return failedTo(applyVerbs[o.status()], id)
		}
	}
	if o.unwanted() {
		return cancelled
	}
	if err := o.outputs(); err != nil {
		return errorReason(err)
	}
	return ""
}

// deployResource makes, changes or replaces a resource, if that is needed. ok means that it is as it should be.
func (o *operationRun) deployResource(id string) (ok bool) {
	r := o.resources[id]
	if r.GetOperation() == o.id { // before another node led
		return status.OfResource(r).IsComplete()
	}
	made, now, strange, err := evaluated(o.scope, id)
	if err != nil {
		return o.recordFailure(r, id, err)
	}
	step, public := o.step(made, func() bool { return o.unwanted() || o.overdue() }), tree.String(publicOf(o.scope, id))
	step.NoteIdle(strange)
	now = withTags(o.scope, id, now, o.stack.GetNext().GetTags())
	made.State = &statev1.StackResourceState{Declared: public}
	left := status.OfResource(r) == status.DeleteFailed // by a cleanup, which may have taken half of it
	if r.GetState().GetPhysicalId() != "" && status.OfResource(r) != status.DeleteComplete && !left {
		return o.updateResource(made, r, step, now)
	}
	if physical := o.stack.GetOperation().GetImported()[id]; physical != "" {
		if err := step.Adopt(physical, now); err != nil {
			return o.recordRefusal(made, physical, status.ImportInProgress, err)
		}
		made.State = step.State(public)
		o.record(made, physical, progress{status.ImportInProgress, "Resource import started."}, progress{status.ImportComplete, "Resource import completed."})
		return true
	}
	if left {
		if err := o.remove(r, r.GetState()); err != nil {
			o.handleRefusal(err) // it is no part of the stack any more
		}
		o.forget(r) // or another leader would remove the new one by its name
	}
	if err := o.create(made, step, now); err != nil {
		if made.GetType() != resource.NestedStack {
			return o.recordRefusal(made, "", status.CreateInProgress, err)
		}
		half := step.State(public) // whose events say why, also if it is deleted
		if o.stack.GetOperation().GetDisableRollback() {
			made.State = half
		}
		return o.recordRefusal(made, half.GetPhysicalId(), status.CreateInProgress, err)
	}
	made.State = step.State(public)
	o.record(made, "", reached(status.CreateInProgress), progress{status.CreateInProgress, "Resource creation Initiated"}, progress{status.CreateComplete, step.Note()})
	return true
}

// create makes a resource, or nothing of it.
func (o *operationRun) create(made *statev1.StackResource, step *resource.Step, properties values) error {
	if err := step.Create(properties); err != nil || made.GetType() != "AWS::Lambda::Version" {
		return err
	}
	arn := step.State("").GetPhysicalId()
	for _, r := range o.resources { // Lambda gives the last version again for a function that has not changed
		if r.GetType() == made.GetType() && r.GetState().GetPhysicalId() == arn {
			return apierr.BadRequest("A version for this Lambda function exists ( %s ). Modify the function to create a new version.", arn[strings.LastIndex(arn, ":")+1:])
		}
	}
	return nil
}

// updateResource makes a resource what the template says, in place or anew.
func (o *operationRun) updateResource(made, r *statev1.StackResource, step *resource.Step, properties values) (ok bool) {
	if r.GetReplaced() && resource.Compare(r.GetType(), r.GetState(), properties).Replaces && !resource.Compare(r.GetType(), r.GetBefore(), properties).Replaces {
		r.State, r.Before = r.GetBefore(), r.GetState() // an update has failed without a rollback, and this one goes back
		o.dispose(r, false)
	}
	id, was, public := r.GetLogicalId(), r.GetState().GetPhysicalId(), made.GetState().GetDeclared()
	made.State, made.Before, made.Replaced = r.GetState(), r.GetBefore(), r.GetReplaced()
	if r.GetReplaced() { // by an update that has failed without a rollback
		made.DependsOn = united(made.GetDependsOn(), r.GetDependsOn())
	}
	change := resource.Compare(r.GetType(), r.GetState(), properties)
	if len(change.Properties) == 0 && r.GetType() != resource.NestedStack { // whose template may have changed under its URL
		if r.GetDeletionPolicy() != made.GetDeletionPolicy() || r.GetUpdateReplacePolicy() != made.GetUpdateReplacePolicy() || !slices.Equal(r.GetDependsOn(), made.GetDependsOn()) {
			made.Status, made.Timestamp, made.Operation = r.GetStatus(), r.GetTimestamp(), r.GetOperation()
			o.save(made)
		}
		return true
	}
	if change.Sole || !change.Replaces {
		if err := o.forbidden("Update:Modify", r); err != nil {
			return o.recordFailure(r, id, err)
		}
		if made.Before == nil {
			made.Before = r.GetState()
		}
		if err := step.Update(r.GetState(), properties); err != nil {
			made.State = step.State(r.GetState().GetDeclared()) // what is left of the change is for the rollback
			made.DependsOn = united(made.GetDependsOn(), r.GetDependsOn())
			return o.recordRefusal(made, made.GetState().GetPhysicalId(), status.UpdateInProgress, err)
		}
		if made.State = step.State(public); resource.IsCustom(r.GetType()) && made.GetState().GetPhysicalId() != was { // its function has made another one
			made.Before, made.Replaced = r.GetState(), true
		}
		o.record(made, was, reached(status.UpdateInProgress), progress{status.UpdateComplete, step.Note()})
		return true
	}
	if err := o.forbidden("Update:Replace", r); err != nil {
		return o.recordFailure(r, id, err)
	}
	if change.KeepsName {
		return o.recordFailure(r, id, invalid("CloudFormation cannot update a stack when a custom-named resource requires replacing. Rename %s and update the stack again.", was))
	}
	made.DependsOn = united(made.GetDependsOn(), r.GetDependsOn()) // until the cleanup has deleted one of the two
	if err := o.create(made, step, properties); err != nil {
		return o.recordRefusal(made, "", status.UpdateInProgress, err)
	}
	if r.GetReplaced() { // by an update that has failed without a rollback
		_ = o.remove(r, r.GetState()) // it is no part of the stack any more
	} else {
		made.Before = r.GetState() // which is deleted when all else has succeeded
	}
	made.Replaced, made.State = true, step.State(public)
	o.record(made, was, progress{status.UpdateInProgress, "Requested update requires the creation of a new physical resource; hence creating one."},
		progress{status.UpdateInProgress, "Resource creation Initiated"}, progress{status.UpdateComplete, step.Note()})
	return true
}

// evaluated returns a resource as a template has it, its properties, and those that its type doesn't have.
func evaluated(s *template.Scope, id string) (made *statev1.StackResource, properties values, strange []string, err error) {
	d := s.Template.Resources[id]
	v, err := s.Evaluate(map[string]any{"deletion": d.DeletionPolicy, "replacement": d.UpdateReplacePolicy, "properties": d.Properties})
	if err != nil {
		return nil, nil, nil, err
	}
	all := v.(map[string]any)
	deletion, isText := all["deletion"].(string)
	replacement, alsoText := all["replacement"].(string)
	if !isText || !alsoText {
		return nil, nil, nil, invalid("Template format error: Every %s member must be a string.", map[bool]string{false: "DeletionPolicy", true: "UpdateReplacePolicy"}[isText])
	}
	made = &statev1.StackResource{LogicalId: id, Type: d.Type, DependsOn: s.Template.Dependencies(id), DeletionPolicy: deletion, UpdateReplacePolicy: replacement}
	properties, strange, err = resource.SchemaOf(d.Type).Typed(tree.Map(all["properties"]))
	return made, properties, strange, err
}

// publicOf returns the properties of a resource as events and change sets show them: without secrets.
func publicOf(s *template.Scope, id string) values {
	d := s.Template.Resources[id]
	v, _ := s.Masked().Evaluate(d.Properties) // what can't be made of stars is left out
	public, _, _ := resource.SchemaOf(d.Type).Typed(tree.Map(v))
	return public
}

// withTags returns the properties of a resource with the tags of its stack, and those of CloudFormation.
func withTags(s *template.Scope, id string, properties values, tags []*cfnv1.Tag) values {
	all := values{"aws:cloudformation:stack-name": s.Parameters["AWS::StackName"], "aws:cloudformation:stack-id": s.Parameters["AWS::StackId"], "aws:cloudformation:logical-id": id}
	for _, t := range tags {
		all[t.GetKey()] = t.GetValue()
	}
	return resource.Tagged(s.Template.Resources[id].Type, properties, all)
}

// step prepares the calls that a resource needs. unwanted is nil for those that go on whatever the caller does.
func (o *operationRun) step(r *statev1.StackResource, unwanted func() bool) *resource.Step {
	stack, operation := o.stack.GetStack(), o.stack.GetOperation()
	id := o.id
	if status.OfStack(stack) == status.UpdateRollbackCleanup {
		id += "/cleanup" // its calls must not get the answers of the update's
	}
	return o.server.resources.Step(o.ctx, resource.Operation{
		ID: id, StackName: stack.GetStackName(), StackID: stack.GetStackId(), Capabilities: cmp.Or(o.stack.GetNext(), o.stack.GetCurrent()).GetCapabilities(),
		Undoable: o.stack.GetCurrent() != nil && status.OfStack(stack) != status.UpdateRollbackCleanup, DisableRollback: operation.GetDisableRollback(),
		Skipped: operation.GetRetained(), Unwanted: unwanted, Remember: o.remember, Err: o.err,
	}, r.GetType(), r.GetLogicalId())
}
