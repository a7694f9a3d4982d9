package cluster

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

var (
	// ErrNotLeader is returned when this node does not lead, or can't act as
	// leader at the moment. Nothing was written: the caller may retry on the leader.
	ErrNotLeader = errors.New("this node is not the leader")
	// ErrUnknownOutcome is wrapped when a write entered the log and the node stopped waiting for its
	// outcome. The write may be committed now, later or never. A retry is safe only if the transaction's
	// preconditions (guards) make it idempotent.
	ErrUnknownOutcome = errors.New("the outcome of the write is unknown")
	// ErrLostLeadership is the most common ErrUnknownOutcome: the node lost the
	// leadership while the write was being replicated.
	ErrLostLeadership = fmt.Errorf("leadership lost during a write: %w", ErrUnknownOutcome)
	// ErrNoLeader is returned by reads when no leader answered in time.
	ErrNoLeader = errors.New("no leader answers: a majority of the control-plane nodes must be up")
	// ErrStopped is returned once Run has ended. Nothing was written.
	ErrStopped = errors.New("the node has stopped")
	// ErrTooLarge is returned for a transaction that is larger than maxTxnBytes. Nothing was written.
	ErrTooLarge = errors.New("transaction too large")
	// ErrDisk is wrapped when this node accepts no writes because its disk is full or failing. Nothing was
	// written.
	ErrDisk = errors.New("the node's disk accepts no writes")
	// ErrDamaged is wrapped by Run when a file in the node's directory is damaged and the remaining files
	// cannot make up for it.
	ErrDamaged = errors.New("the node's data is damaged")
	// ErrNoMember is wrapped when an operation names a node that is not a member.
	ErrNoMember = errors.New("not a member of the cluster")
	// ErrUnreachable is wrapped when a node can't be added because it doesn't answer.
	ErrUnreachable = errors.New("unreachable")
	// ErrRefused is wrapped when a change of the membership would harm the cluster. The
	// rest of the error says why. Nothing was changed.
	ErrRefused = errors.New("refused")
	// ErrForgotten is returned by Run if the node has no data, but its peers remember that a node with its
	// ID had data. If such a node voted again, it could undo a write that it had acknowledged. Remove the
	// ID from the cluster, then join again.
	ErrForgotten = errors.New("this node id is in use, but the node's data is missing")
)

// translateRaftError converts a raft error to one of this package's errors, which tell the caller whether the
// write may still be committed.
func translateRaftError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return ErrNotLeader
	case errors.Is(err, ErrDisk), errors.Is(err, ErrNoMember):
		return err
	case errors.Is(err, raft.ErrLeadershipLost):
		return ErrLostLeadership
	default:
		// The outcome is unknown even if the write to this node's own log failed. The bytes may still have
		// reached the disk, where a later leader may find them.
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
}
