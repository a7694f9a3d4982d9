package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/liveness"
)

// Server is one initial voter.
type Server struct {
	ID      string
	Address string
}

// ParseServers parses a list of initial voters, each in the form ID=HOST:PORT.
func ParseServers(list []string) ([]Server, error) {
	var out []Server
	for _, text := range list {
		id, address, found := strings.Cut(text, "=")
		if _, _, err := net.SplitHostPort(address); !found || id == "" || err != nil {
			return nil, fmt.Errorf("%q: must be ID=HOST:PORT", text)
		}
		out = append(out, Server{ID: id, Address: address})
	}
	return out, nil
}

// LogStore persists the log, the term and the votes. StoreLogs and Set return
// after the data is on disk.
type LogStore interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

// RaftTransport is a transport with the optional methods that raft looks for.
type RaftTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

// Config configures a Node. ID, Dir, Address and Stream are required.
type Config struct {
	ID  string
	Dir string
	// Address is advertised to the other nodes; raft and gRPC share it.
	Address string
	// Stream carries raft's connections. The Node closes it.
	Stream raft.StreamLayer
	// Bootstrap lists the initial voters, the same list on every node. It is
	// used on the first start only. A node without it waits to be added.
	Bootstrap []Server
	// Join lists addresses of nodes that can add this node. If Bootstrap is set too, a node without data first finds
	// out whether the cluster already exists.
	Join []string
	// FetchContent, if it is not nil, copies the data that is stored outside the log. A joining node calls it before it
	// asks for its vote.
	FetchContent func(context.Context) error
	// Keyring decrypts the records that are stored encrypted. If it is nil, readers get those records still
	// encrypted.
	Keyring state.Keyring
	// KeepLeadership disables the leadership transfer at shutdown, for nodes that
	// all stop at the same time.
	KeepLeadership bool
	// PeerConn returns a connection to another node's gRPC services. It may be nil
	// for a single node.
	PeerConn   func(address string) (grpc.ClientConnInterface, error)
	Logger     *slog.Logger
	Registerer prometheus.Registerer

	// Followers start an election after HeartbeatTimeout without contact from the leader. A candidate
	// retries after ElectionTimeout. A leader steps down after LeaseTimeout without a majority. Each
	// defaults to 1 s, so that a CPU-starved machine does not cause elections. See runFailoverLoop for the
	// cases in which an election starts sooner.
	HeartbeatTimeout time.Duration
	ElectionTimeout  time.Duration
	LeaseTimeout     time.Duration
	// CommitTimeout is how often an idle leader resends the commit index to its followers, in case they
	// missed the first notification (see announceCommits). The default is 50 ms.
	CommitTimeout time.Duration
	// DiskTimeout is how long one log write may take on the leader's disk before
	// the other nodes elect a new leader. Default 1.8 election timeouts.
	DiskTimeout time.Duration
	// CompareInterval is the least time between two comparisons of a follower's state with the
	// leader's. Default 5 s.
	CompareInterval time.Duration

	// SnapshotBytes, SnapshotThreshold and SnapshotInterval decide when a raft snapshot is taken. One is
	// due when the log has grown by the size of the previous snapshot, clamped to between SnapshotBytes and
	// twice that. One is also due after SnapshotThreshold entries, which raft checks every
	// SnapshotInterval. The defaults are 32 MB, 8192 and 30 s. The log always keeps the entries since the
	// previous snapshot.
	SnapshotBytes     int64
	SnapshotInterval  time.Duration
	SnapshotThreshold uint64

	// OpenLog and OpenSnapshots open the stores in Dir; the defaults are
	// Dir/raft.db and Dir/snapshots.
	OpenLog       func(dir string) (LogStore, error)
	OpenSnapshots func(dir string, logger hclog.Logger) (raft.SnapshotStore, error)
	// Preempt, if it is not nil, is called when raft builds a request or reads an entry. No time passes while a goroutine
	// is preempted in virtual time, so the search pauses goroutines here.
	Preempt func()
	// WrapTransport, if it is not nil, lets the search observe the requests that raft sends. Raft's main loop reads requests.
	WrapTransport func(inner RaftTransport, requests chan<- raft.RPC) RaftTransport
	// MinPollInterval slows the loops that poll while there is no working leader, in which the search would spend
	// much of its time.
	MinPollInterval time.Duration
	// Disk holds the faults injected into the disk that contains Dir. It may be nil.
	Disk *fault.Set
	// Room returns the free and total bytes of the file system that contains dir. The default asks the
	// operating system.
	Room func(dir string) (free, total uint64, err error)
	// Rand is the source of the random instance ID of a new data directory. The default is crypto/rand.
	Rand io.Reader
}

// retainedSnapshots is the number of raft snapshots to retain. The second is a fallback in case the newest is
// unreadable.
const retainedSnapshots = 2

func (c Config) withDefaults() (Config, error) {
	if c.ID == "" || c.Dir == "" || c.Address == "" || c.Stream == nil {
		return c, errors.New("a node must have an id, a directory, an address and a stream")
	}
	if NameOf(c.ID) != c.ID {
		return c, fmt.Errorf("%s is a raft ID: use the node's name, %s", c.ID, NameOf(c.ID))
	}
	if len(c.Bootstrap) > 0 {
		self := false
		for i, s := range c.Bootstrap {
			if slices.ContainsFunc(c.Bootstrap[:i], func(other Server) bool { return other.ID == s.ID || other.Address == s.Address }) {
				return c, fmt.Errorf("the ID or the address of %s=%s is in the list of initial voters twice", s.ID, s.Address)
			}
			if s.ID == c.ID {
				self = true
				if s.Address != c.Address {
					return c, fmt.Errorf("node %s has address %s in the list of initial voters, not %s", c.ID, s.Address, c.Address)
				}
			}
		}
		if !self && len(c.Join) == 0 {
			return c, fmt.Errorf("node %s is not in the list of initial voters", c.ID)
		}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, liveness.DefaultHeartbeatTimeout)
	c.ElectionTimeout = max(c.ElectionTimeout, c.HeartbeatTimeout)
	c.LeaseTimeout = min(cmp.Or(c.LeaseTimeout, c.HeartbeatTimeout), c.HeartbeatTimeout)
	c.CommitTimeout = cmp.Or(c.CommitTimeout, 50*time.Millisecond)
	c.DiskTimeout = cmp.Or(c.DiskTimeout, c.ElectionTimeout*9/5)
	c.CompareInterval = cmp.Or(c.CompareInterval, 5*time.Second)
	c.SnapshotInterval = cmp.Or(c.SnapshotInterval, 30*time.Second)
	c.SnapshotThreshold = cmp.Or(c.SnapshotThreshold, 8192)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 32<<20)
	if c.OpenLog == nil {
		c.OpenLog = func(dir string) (LogStore, error) { return openLog(dir, c.Disk) }
	}
	if c.OpenSnapshots == nil {
		c.OpenSnapshots = OpenSnapshots
		if c.Disk != nil {
			c.OpenSnapshots = func(dir string, logger hclog.Logger) (raft.SnapshotStore, error) {
				store, err := OpenSnapshots(dir, logger)
				return faultySnapshots{store, c.Disk}, err
			}
		}
	}
	if c.Room == nil {
		c.Room = diskSpace
	}
	if c.Rand == nil {
		c.Rand = rand.Reader
	}
	return c, raft.ValidateConfig(c.raftConfig(hclog.NewNullLogger()))
}

func (c Config) raftConfig(logger hclog.Logger) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.ID)
	rc.HeartbeatTimeout = c.HeartbeatTimeout
	rc.ElectionTimeout = c.ElectionTimeout
	rc.LeaderLeaseTimeout = c.LeaseTimeout
	rc.CommitTimeout = c.CommitTimeout
	rc.SnapshotInterval = c.SnapshotInterval
	rc.SnapshotThreshold = c.SnapshotThreshold
	// With this setting, raft asks to delete nearly all log entries after a snapshot. The real retention is
	// decided in boundedLog.DeleteRange, which keeps more entries.
	rc.TrailingLogs = 1
	rc.MaxAppendEntries = maxAppendEntries
	// Keep raft running after this node is removed from the cluster. CheckNotRemoved stops the node.
	rc.ShutdownOnRemove = false
	rc.NoLegacyTelemetry = true
	rc.Logger = logger
	return rc
}

// OpenSnapshots is the default of Config.OpenSnapshots, for callers that wrap the store.
func OpenSnapshots(dir string, logger hclog.Logger) (raft.SnapshotStore, error) {
	// Raft would create this directory too, but would not sync its name.
	snapshots := filepath.Join(dir, "snapshots")
	if err := durable.MkdirAll(snapshots); err != nil {
		return nil, fmt.Errorf("open raft snapshots: %w", err)
	}
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, retainedSnapshots, logger)
	if err != nil {
		return nil, fmt.Errorf("open raft snapshots: %w", err)
	}
	return checksummedSnapshotStore{store, snapshots}, nil
}

// createDataDir creates the node's folder, readable by its owner only.
func createDataDir(dir string) error {
	if err := durable.MkdirAll(dir); err != nil {
		return fmt.Errorf("make the node's directory: %w", err)
	}
	return nil
}
