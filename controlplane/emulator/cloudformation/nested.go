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

// maxDepth limits the nesting of stacks. It stops a template that includes itself through a URL that is
// computed during the deployment.
const maxDepth = 20

// nest sets the parent and the root of a new stack. parent is nil for a top-level stack.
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

// isProtected reports whether termination protection forbids deleting a stack. A root's protection covers
// its nested stacks, except during an operation of the root.
func isProtected(v *state.View, c service.Caller, stack *cfnv1.Stack) bool {
	if stack.RootId == nil {
		return stack.GetEnableTerminationProtection()
	}
	root := find(v, c, stack.GetRootId()).GetStack()
	return root.GetStack().GetEnableTerminationProtection() && root.GetOperation() == nil
}

// pauses reports whether this operation must stop before its cleanup phase and wait for the parent stack.
// The update of a nested stack does so, because the parent may still fail and roll it back.
func (o *operationRun) pauses() bool {
	return o.stack.GetOperation().GetToken() == resource.Pausing && o.stack.GetStack().ParentId != nil
}

// ended waits until a stack's operation has ended or paused, and returns the stack. It waits no longer than
// the constant patience.
func (s *Server) ended(ctx context.Context, id string) (*statev1.Stack, error) {
	v, err := s.awaitEnd(ctx, id, patience)
	if err != nil {
		return nil, err
	}
	return find(v, service.CallerOf(ctx), id).GetStack(), nil
}

// resumePaused starts an operation on a nested stack that has paused or failed. next is the status that the
// stack moves to.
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

// beginsNested reports whether an event of a parent stack says that work on a nested stack has started.
//
// Such events must be backdated. CDK shows a nested stack's events, including the reason for a failure,
// only if they are later than the parent's latest start event. Postern writes the parent's event after the
// work is done, so it gives the event a timestamp before the nested stack's own events.
func beginsNested(e *cfnv1.StackEvent) bool {
	return e.GetResourceType() == resource.NestedStack &&
		e.GetPhysicalResourceId() != e.GetStackId() &&
		status.Status(e.GetResourceStatus()).InProgress()
}

// afterParent returns the earliest time, in Unix milliseconds, for the first event of a nested stack's
// operation. It returns 0 for a top-level stack.
func afterParent(v *state.View, key state.Key, stack *cfnv1.Stack) int64 {
	_, id, ok := strings.Cut(stack.GetParentId(), ":stack/")
	if !ok {
		return 0
	}
	key.ID = id
	// Leave a gap of two milliseconds. The parent stack later uses those timestamps for its two backdated
	// events about the start of this nested stack (see beginsNested).
	return lastEvent(v, key) + 3
}
