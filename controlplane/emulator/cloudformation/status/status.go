// Package status defines the statuses of CloudFormation stacks and the transitions between them. It is pure.
//
// An update, for example, takes one of these paths:
//
//	UpdateInProgress -> UpdateCleanup -> UpdateComplete
//	UpdateInProgress -> UpdateRollbackInProgress -> UpdateRollbackCleanup -> UpdateRollbackComplete
//	UpdateInProgress -> UpdateFailed (if rollback is disabled)
//
// Resources use some of the same statuses, but their transitions are not checked.
package status

import "slices"

// Status is the status of a stack or a resource. The values are AWS's, and are stored and returned as they are.
type Status string

// These are the statuses that a stack can have.
const (
	// None is the status of a stack that has not been stored yet.
	None Status = ""
	// ReviewInProgress is the status of an empty stack that was created by a change set. Despite the name, no
	// operation is running.
	ReviewInProgress Status = "REVIEW_IN_PROGRESS"

	CreateInProgress Status = "CREATE_IN_PROGRESS"
	CreateComplete   Status = "CREATE_COMPLETE"
	CreateFailed     Status = "CREATE_FAILED"

	RollbackInProgress Status = "ROLLBACK_IN_PROGRESS"
	RollbackComplete   Status = "ROLLBACK_COMPLETE"
	RollbackFailed     Status = "ROLLBACK_FAILED"

	UpdateInProgress Status = "UPDATE_IN_PROGRESS"
	UpdateCleanup    Status = "UPDATE_COMPLETE_CLEANUP_IN_PROGRESS"
	UpdateComplete   Status = "UPDATE_COMPLETE"
	UpdateFailed     Status = "UPDATE_FAILED"

	UpdateRollbackInProgress Status = "UPDATE_ROLLBACK_IN_PROGRESS"
	UpdateRollbackCleanup    Status = "UPDATE_ROLLBACK_COMPLETE_CLEANUP_IN_PROGRESS"
	UpdateRollbackComplete   Status = "UPDATE_ROLLBACK_COMPLETE"
	UpdateRollbackFailed     Status = "UPDATE_ROLLBACK_FAILED"

	ImportInProgress       Status = "IMPORT_IN_PROGRESS"
	ImportComplete         Status = "IMPORT_COMPLETE"
	ImportFailed           Status = "IMPORT_FAILED"
	ImportRollbackComplete Status = "IMPORT_ROLLBACK_COMPLETE"

	DeleteInProgress Status = "DELETE_IN_PROGRESS"
	DeleteComplete   Status = "DELETE_COMPLETE"
	DeleteFailed     Status = "DELETE_FAILED"
)

// DeleteSkipped appears only in the events of resources that are retained.
const DeleteSkipped Status = "DELETE_SKIPPED"

// Phase groups stack statuses. It names the kind of work in progress, such as Apply or RollBack, or the
// outcome once that work has ended.
type Phase int

// These are the phases of a stack.
const (
	// Idle means that nothing has been deployed yet.
	Idle Phase = iota
	// Apply means that resources are being created, updated or imported.
	Apply
	// RollBack means that a failed creation, update or import is being undone.
	RollBack
	// CleanUp means that the resources left over by an update or its rollback are being deleted.
	CleanUp
	// Delete means that all resources are being deleted.
	Delete
	// Complete means that the last operation, or its rollback, has succeeded.
	Complete
	// Failed means that the last operation has stopped halfway.
	Failed
)

// row describes one stack status: its phase and the statuses that can follow it.
type row struct {
	phase Phase
	// rollback is true for the statuses that a stack has during and after a rollback.
	rollback bool
	// failure is the status that the stack moves to if the work in progress fails and no rollback follows.
	failure Status
	// engine lists the statuses that a running stack operation can move to without an API request. The
	// status in failure is allowed too.
	engine []Status
	// requests lists the statuses to which a request, or the operation of a parent stack, can move the stack.
	requests []Status
}

// table is the state machine of a stack.
//
// A stack in a cleanup status accepts requests only while it is paused. Only nested stacks pause: they wait
// until the parent stack resumes the cleanup or rolls them back. A parent also rolls back any nested stack
// that has failed.
var table = map[Status]row{
	None:             {requests: []Status{ReviewInProgress, CreateInProgress}},
	ReviewInProgress: {requests: []Status{CreateInProgress, ImportInProgress, DeleteInProgress}},

	CreateInProgress: {
		phase:    Apply,
		failure:  CreateFailed,
		engine:   []Status{CreateComplete, RollbackInProgress, DeleteInProgress},
		requests: []Status{DeleteInProgress},
	},
	CreateComplete: {phase: Complete, requests: deployable()},
	CreateFailed:   {phase: Failed, requests: deployable(RollbackInProgress, UpdateRollbackInProgress)},

	RollbackInProgress: {phase: RollBack, rollback: true, failure: RollbackFailed, engine: []Status{RollbackComplete}},
	RollbackComplete:   {phase: Complete, rollback: true, requests: []Status{DeleteInProgress}},
	RollbackFailed:     {phase: Failed, rollback: true, requests: []Status{DeleteInProgress, UpdateRollbackInProgress}},

	UpdateInProgress: {phase: Apply, failure: UpdateFailed, engine: []Status{UpdateCleanup, UpdateRollbackInProgress}},
	UpdateCleanup: {
		phase:    CleanUp,
		failure:  UpdateFailed,
		engine:   []Status{UpdateComplete},
		requests: deployable(UpdateCleanup, UpdateRollbackInProgress),
	},
	UpdateComplete: {phase: Complete, requests: deployable()},
	UpdateFailed:   {phase: Failed, requests: deployable(RollbackInProgress, UpdateRollbackInProgress)},

	UpdateRollbackInProgress: {
		phase:    RollBack,
		rollback: true,
		failure:  UpdateRollbackFailed,
		engine:   []Status{UpdateRollbackCleanup},
	},
	UpdateRollbackCleanup: {
		phase:    CleanUp,
		rollback: true,
		failure:  UpdateRollbackFailed,
		engine:   []Status{UpdateRollbackComplete, UpdateFailed},
		requests: deployable(UpdateRollbackCleanup),
	},
	UpdateRollbackComplete: {phase: Complete, rollback: true, requests: deployable()},
	UpdateRollbackFailed: {
		phase:    Failed,
		rollback: true,
		requests: []Status{DeleteInProgress, RollbackInProgress, UpdateRollbackInProgress},
	},

	ImportInProgress:       {phase: Apply, failure: ImportFailed, engine: []Status{ImportComplete, ImportRollbackComplete}},
	ImportComplete:         {phase: Complete, requests: deployable()},
	ImportFailed:           {phase: Failed, requests: deployable(UpdateRollbackInProgress)},
	ImportRollbackComplete: {phase: Complete, rollback: true, requests: deployable()},

	DeleteInProgress: {phase: Delete, failure: DeleteFailed, engine: []Status{DeleteComplete}},
	DeleteComplete:   {phase: Complete},
	DeleteFailed:     {phase: Failed, requests: []Status{DeleteInProgress, UpdateRollbackInProgress}},
}

// deployable returns the statuses that an API request can lead to from a status that allows updates. It
// appends the statuses in more.
func deployable(more ...Status) []Status {
	return append([]Status{UpdateInProgress, ImportInProgress, DeleteInProgress}, more...)
}

// OfStack returns the status in the description of a stack.
func OfStack(stack interface{ GetStackStatus() string }) Status {
	return Status(stack.GetStackStatus())
}

// OfResource returns the status in the record of a resource.
func OfResource(resource interface{ GetStatus() string }) Status { return Status(resource.GetStatus()) }

// Proto returns the status as the value of an optional protobuf field.
func (s Status) Proto() *string { return new(string(s)) }

// Phase returns the phase to which the status belongs.
func (s Status) Phase() Phase { return table[s].phase }

// InProgress reports whether a stack with this status has an unfinished operation. It is false for
// ReviewInProgress.
func (s Status) InProgress() bool { return s.Failure() != None }

// IsComplete reports whether the last operation, or its rollback, has succeeded.
func (s Status) IsComplete() bool { return s.Phase() == Complete }

// IsFailed reports whether the last operation has stopped halfway.
func (s Status) IsFailed() bool { return s.Phase() == Failed }

// IsRollback reports whether a rollback is running, or was the last thing that happened to the stack.
func (s Status) IsRollback() bool { return table[s].rollback }

// Failure returns the status that a stack moves to if its operation fails while in status s. It returns
// None unless s is an in-progress status.
func (s Status) Failure() Status { return table[s].failure }

// LeadsTo reports whether a running operation can move a stack from s to next by itself, without a request.
func (s Status) LeadsTo(next Status) bool {
	return s.InProgress() && next == s.Failure() || slices.Contains(table[s].engine, next)
}

// Accepts reports whether a request can move a stack from s to next.
func (s Status) Accepts(next Status) bool { return slices.Contains(table[s].requests, next) }
