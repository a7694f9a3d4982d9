package cloudformation

import (
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxDepth ends a template that includes itself by a URL which only its deployment knows.
const maxDepth = 20

// nest makes a new stack one inside another, if it has a parent.
func nest(v *state.View, c service.Caller, stack *cfnv1.Stack, parent *string) error {
	stack.ParentId = parent
	for depth := 0; parent != nil; depth++ {
		if depth == maxDepth {
			return invalid("Stacks are nested more than %d deep: does one include itself?", maxDepth)
		}
		stack.RootId = parent
		if outer := shownStack(find(v, c, *parent)); outer != nil {
			parent = outer.ParentId
		} else {
			parent = nil
		}
	}
	return nil
}

// isProtected reports whether a stack must not be deleted. The protection of a root holds for the stacks
// inside it, except against its own operations.
func isProtected(v *state.View, c service.Caller, stack *cfnv1.Stack) bool {
	if stack.RootId == nil {
		return stack.GetEnableTerminationProtection()
	}
	root := find(v, c, stack.GetRootId()).GetStack()
	return root.GetStack().GetEnableTerminationProtection() && root.GetOperation() == nil
}

// pauses reports whether an operation ends before its cleanup.
func (o *operationRun) pauses() bool {
	return o.stack.GetOperation().GetToken() == resource.Pausing && o.stack.GetStack().ParentId != nil
}

// ended returns a stack when its operation has ended or paused, or after some seconds.
func (s *Server) ended(ctx context.Context, id string) (*statev1.Stack, error) {
	v, err := s.awaitEnd(ctx, id, patience)
	if err != nil {
		return nil, err
	}
	return find(v, service.CallerOf(ctx), id).GetStack(), nil
}

// resumePaused gives a paused stack an operation.
func (s *Server) resumePaused(ctx context.Context, id string, next status.Status, token string, skipped []string) error {
	defer s.wake()
	_, err := service.Commit(ctx, s.cfg.Config, func(v *state.View) (*statev1.Txn, error) {
		r := find(v, service.CallerOf(ctx), id)
		stack := proto.CloneOf(r.GetStack())
		actor, err := s.actorOf(ctx, v, "", stack)
		if err != nil {
			return nil, err
		}
		stack.Operation = s.operation(token)
		actor.assign(stack, stack.Operation)
		stack.Operation.Retained = skipped
		return s.begin(v, state.KeyOf(r.GetKey()), stack, next)
	})
	return err
}

// CDK shows the events of a nested stack, and so why it has failed, from the last event of the outer one that begins
// something with it. Such an event is written only with the result, so it gets the earliest time that it can have,
// and the operation of the nested stack begins later than that.
func beginsNested(e *cfnv1.StackEvent) bool {
	return e.GetResourceType() == resource.NestedStack && e.GetPhysicalResourceId() != e.GetStackId() && status.Status(e.GetResourceStatus()).InProgress()
}

// afterParent returns the earliest time for the first event of an operation, in milliseconds.
func afterParent(v *state.View, key state.Key, stack *cfnv1.Stack) int64 {
	_, id, ok := strings.Cut(stack.GetParentId(), ":stack/")
	if !ok {
		return 0
	}
	key.ID = id
	return lastEvent(v, key) + 3 // a creation begins with two events
}
