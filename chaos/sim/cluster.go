package sim

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/fault"
)

// cluster contains the simulated processes and their machines.
type cluster struct {
	world   *world
	network *network
	// members is sorted by name.
	members []*member
	byName  map[string]*member
	// clients is the one process that runs all clients.
	clients  *process
	recorder *recorder
	// nodes contains the names of the nodes.
	nodes []string
	// heartbeatTimeout is the setting from which a starting node derives all its Raft timeouts.
	heartbeatTimeout time.Duration
	// maxStaleness has an entry for each edge with a staleness bound.
	maxStaleness experiment.StalenessBounds
	// activeFaults contains the active faults, by ID.
	activeFaults map[int]*activeFault
	// faultSets contains the fault set of every node process that was ever started. These sets count the hits
	// of snapshot faults.
	faultSets []*fault.Set
	// mustStayDown reports whether a member must not be restarted after a power failure, because the experiment
	// has also killed or paused it.
	mustStayDown func(m *member) bool
}

// member is a process of the cluster, which may be down, together with its machine's persistent storage.
type member struct {
	name string
	role fault.Role
	az   string
	// disk is a node's storage.
	disk *disk
	// dir is the storage of an edge or a DNS server.
	dir *dataDir

	// process is nil while the member is down.
	process *process
	server  rpcServer
	// consensus is set for nodes.
	consensus *raftNode
	node      *node
	edge      *edgeProcess
	dns       *dnsProcess
}

func newCluster(w *world, layout experiment.Cluster, dns int) *cluster {
	l := &cluster{world: w, network: newNetwork(w), byName: map[string]*member{}, activeFaults: map[int]*activeFault{}}
	l.heartbeatTimeout = layout.ElectionTimeoutOrDefault()
	l.maxStaleness = layout.MaxStaleness
	l.network.countHits = l.countHits
	add := func(m *member, i int) {
		if len(layout.Zones) > 0 {
			m.az = layout.Zones[i%len(layout.Zones)]
		}
		if m.disk != nil {
			m.disk.countHit = l.diskHitCounter(m.name)
		} else {
			m.dir.countHit = l.diskHitCounter(m.name)
		}
		l.members = append(l.members, m)
		l.byName[m.name] = m
	}
	for i := range layout.Nodes {
		name := fmt.Sprintf("n%d", i+1)
		l.nodes = append(l.nodes, name)
		m := &member{name: name, role: fault.Node, disk: &disk{}}
		m.disk.powerOff = func() { l.powerCycle(m) }
		add(m, i)
	}
	for i := range layout.Edges {
		name := fmt.Sprintf("edge%d", i+1)
		m := &member{name: name, role: fault.Edge, az: string(rune('a' + i%2)), dir: newDataDir()}
		m.dir.powerOff = func() { l.powerCycle(m) }
		add(m, i)
	}
	for i := range dns {
		name := fmt.Sprintf("dns%d", i+1)
		m := &member{name: name, role: fault.DNSServer, dir: newDataDir()}
		m.dir.powerOff = func() { l.powerCycle(m) }
		add(m, i)
	}
	l.clients = w.newProcess("clients")
	l.clients.usesCalendar = true
	return l
}

// powerCycle kills a member after a simulated power failure, and restarts it.
func (l *cluster) powerCycle(m *member) {
	failed := m.process
	l.world.scheduleAt(l.world.now(), l.clients, func() {
		if m.process != failed {
			return
		}
		l.kill(m)
		l.world.scheduleAt(l.world.now()+restartTime, l.clients, func() {
			if m.process == nil && !l.mustStayDown(m) {
				// The member has started before, so this cannot fail.
				l.clients.startTask(func() { _ = l.start(m) })
			}
		})
	})
}

// runningMember returns the named member, or nil if it is down.
func (l *cluster) runningMember(name string) *member {
	m := l.byName[name]
	if m == nil || m.process == nil {
		return nil
	}
	return m
}

// start starts a member that is down.
func (l *cluster) start(m *member) error {
	if m.process != nil {
		m.process.resume()
		return nil
	}
	m.process = l.world.newProcess(m.name)
	if m.dir != nil {
		m.dir.p = m.process
	}
	l.network.processes[m.name] = m.process
	var err error
	switch m.role {
	case fault.Node:
		err = l.startNode(m)
	case fault.Edge:
		err = l.startEdge(m)
	default:
		err = l.startDNS(m)
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", m.name, err)
	}
	l.applyMemberFaults(m)
	return nil
}

// kill ends a member at once, as SIGKILL does.
func (l *cluster) kill(m *member) {
	p := m.process
	if p == nil {
		return
	}
	p.kill()
	m.process = nil
	m.server = nil
	m.consensus = nil
	m.node = nil
	m.edge = nil
	m.dns = nil
	if m.disk != nil {
		m.disk.crash(p)
	} else {
		m.dir.crash(p)
	}
	delete(l.network.processes, m.name)
	l.network.resetConnsOf(p)
}

// shutdown kills all processes, so that no task is leaked.
func (l *cluster) shutdown() {
	for _, m := range l.members {
		if m.process != nil {
			m.process.kill()
		}
	}
	l.clients.kill()
	l.world.stopWorkers()
}

// faultMembers returns the cluster's members in the form that package fault uses.
func (l *cluster) faultMembers() []fault.Member {
	leader := l.leaderName()
	var out []fault.Member
	for _, m := range l.members {
		d := fault.Member{Name: m.name, Role: m.role, Leader: m.name == leader, Down: m.process == nil || m.process.paused}
		if m.az != "" {
			d.AZs = []string{m.az}
		}
		switch {
		case m.edge != nil:
			d.Server = m.edge.receiver.Server()
		}
		out = append(out, d)
	}
	return out
}

// leaderName returns the name of the leader, or an empty string if there is none.
func (l *cluster) leaderName() string {
	name, term := "", uint64(0)
	for _, m := range l.members {
		if c := m.consensus; c != nil && c.role == roleLeader && !m.process.paused && c.term > term {
			name, term = m.name, c.term
		}
	}
	return name
}

// randomReader is a source of random bytes.
type randomReader struct{ *rand.Rand }

func (r randomReader) Read(b []byte) (int, error) {
	for i := 0; i < len(b); i += 8 {
		v := r.Uint64()
		for j := i; j < min(i+8, len(b)); j++ {
			b[j] = byte(v)
			v >>= 8
		}
	}
	return len(b), nil
}

func (l *cluster) randomReader() io.Reader { return randomReader{l.world.random} }

// fakeSealer stands in for the signing and encryption of snapshots, because a simulation has no certificates. It
// signs with a fixed HMAC key that all processes share, and does not encrypt.
type fakeSealer struct{}

var sealKey = []byte("the CA of a simulated cluster")

var errSignature = errors.New("wrong signature")

func snapshotMAC(domain int32, index uint64, setHash []byte) []byte {
	mac := hmac.New(sha256.New, sealKey)
	fmt.Fprintf(mac, "%d %d ", domain, index)
	mac.Write(setHash)
	return mac.Sum(nil)
}

// Sign implements publish.Signer.
func (fakeSealer) Sign(domain int32, index uint64, setHash []byte) (signature, signer []byte, err error) {
	return snapshotMAC(domain, index, setHash), []byte("simulated"), nil
}

func (fakeSealer) verify(domain int32, index uint64, setHash, signature, _ []byte) error {
	if !hmac.Equal(signature, snapshotMAC(domain, index, setHash)) {
		return errSignature
	}
	return nil
}

// Seal implements syncclient.Sealer.
func (fakeSealer) Seal(plain []byte, _ string) (keyID string, box []byte) {
	return "simulated", slices.Clone(plain)
}

// Open implements syncclient.Sealer.
func (fakeSealer) Open(_ string, box []byte, _ string) ([]byte, error) { return box, nil }

// monotonicClock returns the machine's monotonic clock, which keeps running across process restarts.
func (p *process) monotonicClock() time.Duration { return time.Hour + p.world.steady }
