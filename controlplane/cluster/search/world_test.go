package search

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/internal/channel"
)

// machine is a node's address and data directory. Only the goroutine that runs the schedule changes a machine.
type machine struct {
	id      string
	address string
	dir     string
	// era is the cluster that the directory belongs to.
	era       *era
	bootstrap []cluster.Server
	// joining is true while the node asks the other nodes to add it.
	joining atomic.Bool
	// demoted is true once an operator has tried to make the node a non-voter.
	demoted bool
	// retired is true once the node's removal is confirmed.
	retired atomic.Bool
	process *process
	replica *replica
	// diskFaults holds the time at which each kind of fault ends. The faults outlast a restart.
	diskFaults [diskFaults]time.Time
	// restartAt is the time at which a service manager starts the stopped node, or the zero time.
	restartAt time.Time
}

func (m *machine) String() string {
	return fmt.Sprintf("%s at %s of cluster %d", m.id, m.address, m.era.number)
}

// raftID returns the raft ID of the machine's directory. Only a restored machine can be a member before it has run.
func (m *machine) raftID() string {
	if m.process == nil {
		return m.id
	}
	return m.process.RaftID()
}

// world is the state of one run of a schedule.
type world struct {
	settings settings
	root     string
	log      *slog.Logger
	random   *rand.Rand
	network  *network
	machines []*machine
	// era is the current cluster, and eras lists all clusters since the start.
	era  *era
	eras []*era
	// struck is the first machine of the previous step.
	struck *machine
	// backups lists the backups that can be restored.
	backups []*backup
	// restoredIndex is the first version of the latest restored cluster, or 0.
	restoredIndex uint64
	// directories and addresses count the names that have been used.
	directories, addresses int

	// processes holds the processes that clients may use, which are those of the current cluster.
	processes atomic.Pointer[[]*process]
	// events wake a step that waits for its trigger.
	events [triggers]chan struct{}
	// group counts all goroutines of the run.
	group sync.WaitGroup
	// operations counts the operator's commands in progress.
	operations sync.WaitGroup

	// raftMu guards auditors, and all replicas and ledgers.
	raftMu sync.Mutex
	// auditors holds the auditor of the latest process at each address.
	auditors map[string]*auditor

	failure atomic.Pointer[failure]
}

func newWorld(s schedule, root string, log *slog.Logger) *world {
	w := &world{settings: s.settings, root: root, log: log, random: rand.New(rand.NewPCG(s.seed, 1))}
	w.auditors = map[string]*auditor{}
	w.network = newNetwork(s.settings.networkLatency, w.newRandom())
	for i := range w.events {
		w.events[i] = make(chan struct{})
	}
	w.beginEra(nil)
	var founders []cluster.Server
	for range s.settings.nodes {
		id := w.newID()
		m := w.newMachine(id, w.newAddress())
		founders = append(founders, cluster.Server{ID: id, Address: m.address})
	}
	for _, m := range w.machines {
		m.bootstrap = founders
		w.start(m)
	}
	return w
}

func (w *world) newRandom() *rand.Rand { return rand.New(rand.NewPCG(w.random.Uint64(), 0)) }

func (w *world) newID() string { return fmt.Sprint("n", w.addresses+1) }

func (w *world) newAddress() string {
	w.addresses++
	return fmt.Sprintf("host%d:4781", w.addresses)
}

func (w *world) newDirectory() string {
	w.directories++
	return filepath.Join(w.root, fmt.Sprint(w.directories))
}

func (w *world) newMachine(id, address string) *machine {
	m := &machine{id: id, address: address, dir: w.newDirectory(), era: w.era, replica: newReplica()}
	w.machines = append(w.machines, m)
	return m
}

// fail records a failure, unless the run already has one.
func (w *world) fail(c check, format string, args ...any) {
	f := &failure{check: c, detail: fmt.Sprintf(format, args...)}
	if w.failure.CompareAndSwap(nil, f) {
		w.log.Error("SEARCH: " + f.String())
	}
}

// current returns the machines of the current cluster that have not been removed.
func (w *world) current() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.era != w.era || m.retired.Load() })
}

func addressesOf(machines []*machine) (addresses []string) {
	for _, m := range machines {
		addresses = append(addresses, m.address)
	}
	return addresses
}

// leader returns the machine of the current cluster that leads the highest term, or nil.
func (w *world) leader() (leader *machine) {
	for _, m := range w.current() {
		if m.process.isRunning() && m.process.IsLeader() && (leader == nil || m.process.Term() > leader.process.Term()) {
			leader = m
		}
	}
	return leader
}

// start starts a machine's node unless it is running. Another process at the same address crashes first.
func (w *world) start(m *machine) {
	m.restartAt = time.Time{}
	if m.process.isRunning() {
		return
	}
	for _, other := range w.machines {
		if other.address == m.address {
			w.crash(other, false)
		}
	}
	w.log.Info("SEARCH: start " + m.String())
	ctx, stop := context.WithCancel(context.Background())
	p := &process{
		machine: m,
		host:    w.network.attach(m.address),
		disk:    &disk{settings: w.settings, random: w.newRandom(), signal: w.signal, faults: m.diskFaults},
		stop:    stop,
		exited:  make(chan struct{}),
		conns:   map[string]*channel.Conn{},
	}
	p.disk.auditor = w.newAuditor(p)
	follow(m.dir)
	var err error
	p.Node, err = cluster.New(w.nodeConfig(p))
	if err != nil {
		stop()
		w.fail(unexpectedExit, "%v does not start: %v", m, err)
		return
	}
	var join []string
	if m.joining.Load() && m.era == w.era {
		join = slices.DeleteFunc(addressesOf(w.current()), func(address string) bool { return address == m.address })
	}
	m.process = p
	w.group.Go(func() {
		defer close(p.exited)
		w.checkExit(p, p.run(ctx, join))
		if !p.crashed.Load() {
			p.host.detach(false)
		}
	})
	w.group.Go(func() { w.watch(p) })
	w.publishProcesses()
}

func (w *world) nodeConfig(p *process) cluster.Config {
	m := p.machine
	return cluster.Config{
		ID:               m.id,
		Dir:              m.dir,
		Address:          m.address,
		Stream:           raftStream{p.host.listeners[raftPort]},
		Bootstrap:        m.bootstrap,
		PeerConn:         p.peerConn,
		Logger:           w.log.With("node", m.id, "host", m.address, "cluster", m.era.number),
		HeartbeatTimeout: heartbeatTimeout,
		SnapshotBytes:    w.settings.snapshotBytes,
		OpenLog:          p.disk.open,
		OpenSnapshots:    p.disk.openSnapshots,
		Preempt:          p.disk.preempt,
		WrapTransport:    p.disk.auditor.wrapTransport,
		MinPollInterval:  w.settings.minPollInterval,
		Room:             func(string) (free, total uint64, err error) { return 1 << 40, 1 << 40, nil },
	}
}

func (w *world) publishProcesses() {
	var processes []*process
	for _, m := range w.machines {
		if m.era == w.era && m.process.isRunning() {
			processes = append(processes, m.process)
		}
	}
	w.processes.Store(&processes)
}

// checkExit checks the reason why a process has exited.
func (w *world) checkExit(p *process, err error) {
	switch {
	case p.crashed.Load(), err == nil:
	case errors.Is(err, cluster.ErrRemoved):
		w.log.Info("SEARCH: removed " + p.machine.String())
		p.machine.retired.Store(true)
	case errors.Is(err, cluster.ErrNoMember), errors.Is(err, cluster.ErrForgotten) && p.machine.retired.Load():
		// An initial voter was removed or replaced before it had written anything.
		p.machine.retired.Store(true)
	case errors.Is(err, syscall.EIO):
		// A node does not start on a failing disk. The next repair starts it again.
	case errors.Is(err, cluster.ErrDiverged):
		w.fail(equalStates, "%v: %v", p.machine, err)
	default:
		w.fail(unexpectedExit, "%v: %v", p.machine, err)
	}
}

// watch reports a process's versions and leaders until it exits.
func (w *world) watch(p *process) {
	for {
		applied := p.Store().Watch()
		elected := p.LeadershipChanged()
		if !p.crashed.Load() {
			w.checkRegisters(p)
		}
		select {
		case <-applied:
		case <-elected:
			w.signal(leaderChange)
		case <-p.exited:
			return
		}
	}
}

// signal wakes the next step if it is waiting for the trigger.
func (w *world) signal(t trigger) {
	select {
	case w.events[t] <- struct{}{}:
	default:
	}
}

// crash ends a machine's process at once. In a power failure, the machine loses what it has not synced, and does not
// close its connections.
func (w *world) crash(m *machine, powerFailure bool) {
	// All goroutines are blocked after this call, and remain so because the time stands still.
	synctest.Wait()
	p := m.process
	if !p.isRunning() {
		return
	}
	w.log.Info("SEARCH: crash "+m.String(), "power_failure", powerFailure)
	p.crashed.Store(true)
	w.moveToSurvivingFiles(m, powerFailure)
	p.host.detach(powerFailure)
	p.disk.repair()
	p.stop()
}

// pass lets time pass, and restarts the nodes that are due. It returns early if a value arrives on wake.
func (w *world) pass(d time.Duration, wake <-chan struct{}) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		next := end
		for _, m := range w.machines {
			if m.restartAt.IsZero() {
				continue
			}
			if w.isOldAndDisplaced(m) {
				m.restartAt = time.Time{}
				continue
			}
			if m.process.isRunning() && !m.restartAt.After(time.Now()) {
				// The process has not finished its shutdown yet.
				m.restartAt = time.Now().Add(time.Second)
			}
			if !m.restartAt.After(time.Now()) {
				w.start(m)
			} else if m.restartAt.Before(next) {
				next = m.restartAt
			}
		}
		select {
		case <-wake:
			return
		case <-time.After(time.Until(next)):
		}
	}
}

// isOldAndDisplaced reports whether a machine was removed or belongs to an earlier cluster, and a machine of the current
// cluster has its address.
func (w *world) isOldAndDisplaced(m *machine) bool {
	current := w.current()
	return !slices.Contains(current, m) && slices.Contains(addressesOf(current), m.address)
}

// shutDown stops all processes, and waits for all goroutines that the world has started.
func (w *world) shutDown() {
	for _, m := range w.machines {
		if m.process != nil {
			m.process.disk.repair()
			m.process.stop()
		}
	}
	w.operations.Wait()
	w.group.Wait()
	for _, m := range w.machines {
		unfollow(m.dir)
	}
}
