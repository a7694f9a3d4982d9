package cluster

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// A node has a name and a raft ID. The name is Config.ID, which operators choose and may reuse. The exported methods of
// Node take and return names. The raft ID stands for one log with its votes, and appears in memberships and in the
// messages between nodes.
//
// Invariant: a node that joins a cluster gets a raft ID that no node has had, such as "n2~3f9c0a7be1d24c58". A
// membership from before its addition therefore cannot count its vote or its acknowledgment, however outdated the node
// that holds that membership is.
//
// The raft ID of an initial voter is its name, because the initial voters write the first membership before they have
// met. So is that of a node that joined with a release before 1.2.0.

const (
	// keyRaftID is the key of the raft ID in the stable store. The ID is stored with the votes, so that it cannot
	// outlast them. Without the key, the raft ID is the name.
	keyRaftID = "RaftID"
	// raftIDSeparator separates the name from the random part of a raft ID.
	raftIDSeparator = "~"
	// raftIDBytes is the number of random bytes in a raft ID.
	raftIDBytes = 8
)

// NameOf returns the name of the node that has a raft ID.
func NameOf[ID ~string](id ID) string {
	i := strings.LastIndex(string(id), raftIDSeparator)
	if i < 0 || len(id)-i-len(raftIDSeparator) != 2*raftIDBytes {
		return string(id)
	}
	return string(id[:i])
}

// namesOf returns the names of the nodes that have the raft IDs.
func namesOf(ids []string) []string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = NameOf(id)
	}
	return names
}

// CheckName returns an error if a node is missing from a list of raft IDs that has another node of its name.
func CheckName(id string, members []string) error {
	if !slices.Contains(members, id) && slices.Contains(namesOf(members), NameOf(id)) {
		return nameTakenError(NameOf(id))
	}
	return nil
}

func nameTakenError(name string) error {
	return fmt.Errorf("node %s is a member with another data directory. If that member is lost, "+
		"remove it from the cluster first, with `postern admin peers remove %s`", name, name)
}

// RaftID returns the node's raft ID. For a node without data, the result is final once WaitStarted has returned.
func (n *Node) RaftID() string { return n.identity.raftID() }

// isSelf reports whether a raft ID is this node's.
func (n *Node) isSelf(id raft.ServerID) bool { return string(id) == n.RaftID() }

// storedRaftID returns the raft ID that a log belongs to.
func (n *Node) storedRaftID(log raft.StableStore) (string, error) {
	stored, err := log.Get([]byte(keyRaftID))
	switch {
	case errors.Is(err, raftboltdb.ErrKeyNotFound):
		return n.cfg.ID, nil
	case err != nil:
		return "", fmt.Errorf("read the node's raft ID: %w", err)
	}
	return string(stored), checkDirectoryOwner(n.cfg.Dir, string(stored), n.cfg.ID)
}

// checkDirectoryOwner returns an error unless the raft ID that a directory stores belongs to the name.
func checkDirectoryOwner(dir, id, name string) error {
	if NameOf(id) != name {
		return fmt.Errorf("directory %s belongs to node %s, not %s", dir, NameOf(id), name)
	}
	return nil
}

// assignRaftID decides on the raft ID of a node without data, and stores it. A node that restarts while it waits to be
// added keeps its ID, because the leader may have added it already.
func (n *Node) assignRaftID(log raft.StableStore, isFounder bool) error {
	stored, err := n.storedRaftID(log)
	if err != nil {
		return err
	}
	id := stored
	switch {
	case isFounder:
		id = n.cfg.ID
	case stored == n.cfg.ID:
		var random [raftIDBytes]byte
		if _, err := io.ReadFull(n.cfg.Rand, random[:]); err != nil {
			return fmt.Errorf("create the node's raft ID: %w", err)
		}
		id = fmt.Sprintf("%s%s%x", n.cfg.ID, raftIDSeparator, random)
	}
	if id != stored {
		if err := log.Set([]byte(keyRaftID), []byte(id)); err != nil {
			return fmt.Errorf("write the node's raft ID: %w", err)
		}
	}
	return n.identity.setRaftID(id)
}
