package cluster

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
)

// nodeIdentity is the content of Dir/identity.json, which records the node that a data directory belongs to.
type nodeIdentity struct {
	// ID is a copy of the raft ID, which the node needs before it has opened its log. A release before 1.2.0 takes it for
	// the name, and so refuses a directory whose raft ID it would get wrong.
	ID string `json:"id"`
	// Instance is a random ID of this data directory. A directory that replaces it gets a different ID.
	Instance string `json:"instance"`
	// Started is set once the log has entries. If it is set and there is no log,
	// the log was lost.
	Started bool `json:"started"`
	// Removed is set once the node knows that the cluster has removed it.
	Removed bool `json:"removed,omitempty"`
	// Founder is set if the node began as an initial voter, and did not join.
	Founder bool `json:"founder,omitempty"`
	// Suffrage is set when the node asks to join, or when an operator adds it.
	Suffrage suffrage `json:"suffrage,omitempty"`
	// Diverged describes how the node's state differed from the majority's. The data must not be used again.
	Diverged string `json:"diverged,omitempty"`
	// Peers maps the raft ID of each other member to the instance that this node first saw with that ID.
	Peers map[string]string `json:"peers,omitempty"`
}

const identityName = "identity.json"

// HasData reports whether a folder holds the data of a node that has started.
func HasData(dir string) (bool, error) {
	found, err := readIdentity(filepath.Join(dir, identityName))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return found.Started, err
}

func readIdentity(path string) (found nodeIdentity, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nodeIdentity{}, fmt.Errorf("read the node's identity: %w", err)
	}
	if err = json.Unmarshal(data, &found); err == nil && (found.ID == "" || found.Instance == "") {
		err = errors.New("id or instance is missing")
	}
	if err != nil {
		return nodeIdentity{}, fmt.Errorf("the node's identity %s is damaged (%w): delete this file, and the node creates another", path, err)
	}
	return found, nil
}

// identityFile guards the identity and persists each change before it takes effect.
type identityFile struct {
	path string
	// faults may be nil.
	faults *fault.Set
	// currentID holds ID. Readers must not wait for mu, which is locked while the file is written.
	currentID atomic.Pointer[string]
	// wantsVote is true if Suffrage is suffrageVoter. Its readers must not wait for mu either.
	wantsVote atomic.Bool

	mu     sync.Mutex
	closed bool
	nodeIdentity
}

// openIdentity reads the folder's identity, or creates one.
func openIdentity(dir, id string, random io.Reader) (*identityFile, error) {
	f := &identityFile{path: filepath.Join(dir, identityName)}
	var err error
	f.nodeIdentity, err = readIdentity(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		var instance [16]byte
		if _, err := io.ReadFull(random, instance[:]); err != nil {
			return nil, fmt.Errorf("create an instance id: %w", err)
		}
		f.nodeIdentity = nodeIdentity{ID: id, Instance: hex.EncodeToString(instance[:])}
		f.currentID.Store(&id)
		return f, f.write()
	case err != nil:
		return nil, err
	}
	f.currentID.Store(new(f.ID))
	f.wantsVote.Store(f.Suffrage == suffrageVoter)
	return f, checkDirectoryOwner(dir, f.ID, id)
}

func (f *identityFile) raftID() string { return *f.currentID.Load() }

func (f *identityFile) name() string { return NameOf(f.raftID()) }

func (f *identityFile) setRaftID(id string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ID == id {
		return nil
	}
	f.ID = id
	f.currentID.Store(&id)
	return f.write()
}

func (f *identityFile) instanceID() string { return f.Instance }

func (f *identityFile) hasStarted() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Started
}

func (f *identityFile) setStarted() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.Started {
		return nil
	}
	f.Started = true
	return f.write()
}

func (f *identityFile) setRemoved() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Removed = true
	return f.write()
}

func (f *identityFile) setDiverged(finding string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Diverged = finding
	return f.write()
}

func (f *identityFile) setSuffrage(s suffrage) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.setSuffrageLocked(s)
}

// setDefaultSuffrage records that the node is meant to vote, unless an operator has decided otherwise.
func (f *identityFile) setDefaultSuffrage() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.Suffrage != "" {
		return nil
	}
	return f.setSuffrageLocked(suffrageVoter)
}

func (f *identityFile) setSuffrageLocked(s suffrage) error {
	old := f.Suffrage
	f.Suffrage = s
	if err := f.write(); err != nil {
		f.Suffrage = old
		return err
	}
	f.wantsVote.Store(s == suffrageVoter)
	return nil
}

func (f *identityFile) isFounder() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Founder
}

// setFounded records that the node has written the first entry of a new cluster.
func (f *identityFile) setFounded() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Started = true
	f.Founder = true
	return f.write()
}

// recordPeerInstance records the instance (the random ID of the data directory) of a peer, and returns the instance that
// is on record afterward. It does not overwrite a different instance.
func (f *identityFile) recordPeerInstance(id, instance string) (known string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	known = f.Peers[id]
	if known != "" {
		return known, nil
	}
	if f.Peers == nil {
		f.Peers = make(map[string]string)
	}
	f.Peers[id] = instance
	return instance, f.write()
}

// peerInstance returns the instance that is on record for a peer, or "" if there is none.
func (f *identityFile) peerInstance(id string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Peers[id]
}

// retainPeers deletes the records of the peers for which retain returns false.
func (f *identityFile) retainPeers(retain func(id string) bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := len(f.Peers)
	maps.DeleteFunc(f.Peers, func(id, _ string) bool { return !retain(id) })
	if len(f.Peers) == before {
		return nil
	}
	return f.write()
}

// close prevents further writes to the identity file. A late Introduce call from a peer could otherwise
// write the file after another process has taken over the directory.
func (f *identityFile) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
}

// write replaces the file atomically, also across a crash.
func (f *identityFile) write() error {
	if f.closed {
		return ErrStopped
	}
	data, err := json.MarshalIndent(&f.nodeIdentity, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the node's identity: %w", err)
	}
	if err := durable.WriteFile(f.faults.Files(durable.Host{}), f.path, data); err != nil {
		return fmt.Errorf("write the node's identity: %w", err)
	}
	return nil
}
