package resource

import (
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// The update of a stack inside another one pauses before its cleanup: until the outer one has succeeded,
// that may still use, or go back to, what the cleanup deletes. A paused stack has the status of the cleanup,
// but no operation.
const (
	NestedStack = "AWS::CloudFormation::Stack"
	// Pausing is the client token of an operation that pauses.
	Pausing = "nested-stack"
)

// NoUpdates is the refusal of an update that changes nothing.
const NoUpdates = "No updates are to be performed."

// isPaused reports whether a nested stack that has no operation is waiting for its cleanup.
func isPaused(s status.Status) bool { return s.Phase() == status.CleanUp }

func createNested(s *Step) {
	in := tree.Merged(s.nested(), values{"StackName": s.ownName(), "ParentId": s.operation.StackID, "TimeoutInMinutes": s.values["TimeoutInMinutes"], "DisableRollback": s.operation.DisableRollback})
	s.physical = s.run("cloudformation.CreateStack", in).Get("stack_id")
	s.nestedDone("created", status.CreateComplete)
}

func updateNested(s *Step) {
	if current := s.nestedStatus(); s.restoring && (isPaused(current) || current.IsFailed()) {
		if current != status.UpdateRollbackCleanup {
			s.resumeNested(status.UpdateRollbackInProgress, Pausing)
		}
		s.nestedDone("rolled back", status.UpdateRollbackCleanup)
		return
	}
	in := tree.Merged(s.nested(), values{"StackName": s.physical, "DisableRollback": s.operation.DisableRollback})
	if s.operation.Undoable {
		in["ClientRequestToken"] = Pausing
	}
	s.runBut("cloudformation.UpdateStack", in, func(err error) bool { return strings.Contains(err.Error(), NoUpdates) })
	if !s.wrote {
		s.nestedDone("updated", s.nestedStatus())
		return
	}
	s.wrote = false // if it fails, it rolls itself back
	s.nestedDone("updated", status.UpdateComplete, status.UpdateCleanup)
}

// CleanUp lets a nested stack that has paused go on, and takes the outputs that it has then.
func (s *Step) CleanUp(from *State) error {
	s.loadState(from)
	if current := s.nestedStatus(); isPaused(current) {
		s.resumeNested(current, "")
		if stack := s.nestedEnd(); s.err == nil && stack.GetStack().GetStackStatusReason() != "" {
			s.err = apierr.BadRequest("%s", stack.GetStack().GetStackStatusReason())
		}
	}
	s.nestedDone("updated", s.nestedStatus())
	return s.err
}

func removeNested(s *Step) {
	s.run("cloudformation.DeleteStack", values{"StackName": s.physical})
	s.nestedDone("deleted", status.DeleteComplete)
}

// nested returns the request for a stack inside this one, which acknowledges what this one has.
func (s *Step) nested() values {
	var parameters []any
	given := tree.Map(s.values["Parameters"])
	for _, name := range tree.Keys(given) { // in an order, so that another leader repeats the same call
		value := given[name]
		if list, ok := value.([]any); ok {
			value = tree.Joined(list)
		}
		parameters = append(parameters, values{"ParameterKey": name, "ParameterValue": value})
	}
	tags := maps.Clone(tree.Map(s.values["Tags"]))
	maps.DeleteFunc(tags, func(key string, _ any) bool { return strings.HasPrefix(key, "aws:") }) // which would name this stack
	return values{"TemplateURL": s.values["TemplateURL"], "Parameters": parameters, "Tags": tags, "Capabilities": s.operation.Capabilities}
}

// nestedEnd returns the stack inside this one when its operation has ended or paused.
func (s *Step) nestedEnd() (stack *statev1.Stack) {
	s.await(func() bool {
		stack, s.err = s.client.Stack(s.ctx, s.physical)
		return stack.GetOperation() == nil
	})
	return stack
}

func (s *Step) nestedStatus() status.Status { return status.OfStack(s.nestedEnd().GetStack()) }

// resumeNested gives a paused stack an operation.
func (s *Step) resumeNested(next status.Status, token string) {
	stack := s.nestedEnd().GetStack()
	var skipped []string
	for _, id := range s.operation.Skipped {
		if strings.Contains(id, ".") {
			skipped = append(skipped, strings.TrimPrefix(strings.TrimPrefix(id, stack.GetStackName()+"."), s.id+"."))
		}
	}
	if s.err == nil {
		s.err = s.client.Resume(s.ctx, s.physical, next, token, skipped)
	}
}

// nestedDone waits until the stack inside this one has one of some statuses, and takes its outputs.
func (s *Step) nestedDone(verb string, wanted ...status.Status) {
	stack := s.nestedEnd().GetStack()
	if s.err != nil {
		return
	}
	if slices.Contains(wanted, status.OfStack(stack)) {
		s.attributes = values{}
		for _, output := range stack.GetOutputs() {
			s.attributes["Outputs."+output.GetOutputKey()] = output.GetOutputValue()
		}
		return
	}
	why := stack.GetStackStatusReason()
	if why == "" { // a rollback has followed
		for _, e := range s.run("cloudformation.DescribeStackEvents", values{"StackName": s.physical}).List("stack_events") {
			if why == "" && status.Status(e.Get("resource_status")).Phase() == status.RollBack {
				why = e.Get("resource_status_reason")
			}
		}
	}
	s.err = apierr.BadRequest("Embedded stack %s was not successfully %s: %s", s.physical, verb, why)
}
