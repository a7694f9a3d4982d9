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
	// ErrUnknownOutcome is wrapped when a write entered the log and the node
	// stopped waiting for its outcome: the write may be committed now, later or
	// never. Retrying is safe only if the guards of the Txn make it idempotent.
	ErrUnknownOutcome = errors.New("the outcome of the write is unknown")
	// ErrLostLeadership is the most common ErrUnknownOutcome: the node lost the
	// leadership while the write was being replicated.
	ErrLostLeadership = fmt.Errorf("leadership lost during a write: %w", ErrUnknownOutcome)
	// ErrNoLeader is returned by reads when no leader answered in time.
	ErrNoLeader = errors.New("no leader answers: a majority of the control-plane nodes must be up")
	// ErrStopped is returned once Run has ended. Nothing was written.
	ErrStopped = errors.New("the node has stopped")
	// ErrTooLarge is returned for a Txn beyond the limit. Nothing was written.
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
	// ErrForgotten is returned by Run on a node that has no data although its peers know its ID from a node
	// that had data. By voting again, such a node could undo a write that it had acknowledged. Remove the
	// ID from the cluster, then join again.
	ErrForgotten = errors.New("this node id is in use, but the node's data is missing")
)

// proposeError maps raft's error to what the caller can conclude from it.
func proposeError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrEnqueueTimeout):
		return ErrNotLeader
	case errors.Is(err, ErrDisk):
		return err
	case errors.Is(err, raft.ErrLeadershipLost):
		return ErrLostLeadership
	default:
		// This includes a failed write to the node's own log: the bytes may have
		// reached the disk, and a later leader may find them there.
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
	}
}
