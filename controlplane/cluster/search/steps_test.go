package search

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
)

// kind is a kind of step.
type kind struct {
	// text describes a step. FIRST, SECOND and LENGTH stand for the step's values.
	text  string
	apply func(*action)
}

var (
	removal = &kind{"remove FIRST", (*action).removeNode}
	// replacement takes the place of half of the removals in some seeds.
	replacement = &kind{"replace FIRST under its name; the old node may return after LENGTH", (*action).replaceNode}
	// interruptedJoin and suffrageChange take the place of other steps in some seeds.
	interruptedJoin = &kind{"add a node, and interrupt its join for LENGTH", (*action).interruptJoin}
	suffrageChange  = &kind{"make FIRST a non-voter, or a voter if it is none", (*action).changeSuffrage}
)

var operations = []*kind{
	{"transfer the leadership to FIRST (to any node if that is the leader)", (*action).transfer},
	{"add a node", (*action).addNode},
	removal,
	{"restore a backup; old nodes may return after up to LENGTH", (*action).restore},
	{"repair a majority without FIRST, and wait for a write", (*action).repairMajority},
	{"crash a minority with FIRST, repair the rest, and wait for a write", (*action).loseMinority},
}

var networkFaults = []*kind{
	{"isolate FIRST for LENGTH", func(a *action) { a.breakLinks(dropPackets, true) }},
	{"drop all packets from FIRST for LENGTH", func(a *action) { a.breakLinks(dropPackets, false) }},
	{"stall replication from FIRST for LENGTH", func(a *action) { a.breakLinks(dropLargePackets, false) }},
	{"cut the link between FIRST and SECOND for LENGTH", (*action).cutLink},
	{"drop packets from FIRST to SECOND for LENGTH", func(a *action) { a.breakLink(dropPackets) }},
	{"block connections from FIRST to SECOND for LENGTH", func(a *action) { a.breakLink(dropConnections) }},
	{"stall replication from FIRST to SECOND for LENGTH", func(a *action) { a.breakLink(dropLargePackets) }},
	{"delay packets from FIRST to SECOND for LENGTH", func(a *action) { a.breakLink(delayPackets) }},
	{"reset the connections of FIRST", func(a *action) { a.network.reset(a.first.address) }},
}

var machineFaults = []*kind{
	{"hang the disk of FIRST for LENGTH", func(a *action) { a.breakDisk(hangWrites) }},
	{"fail the writes of FIRST for LENGTH", func(a *action) { a.breakDisk(failWrites) }},
	{"fail the reads of FIRST for LENGTH", func(a *action) { a.breakDisk(failReads) }},
	{"slow the disk of FIRST for LENGTH", func(a *action) { a.breakDisk(delayWrites) }},
	{"stop FIRST for LENGTH", (*action).stopNode},
	{"crash FIRST for LENGTH", func(a *action) { a.crashFor(a.first) }},
	{"crash all nodes for up to LENGTH", (*action).crashAll},
}

// action is a step whose roles have been assigned to machines.
type action struct {
	*world
	first, second *machine
	length        time.Duration
	choices       *rand.Rand
}

func (w *world) apply(st step) {
	w.pass(st.pause, w.events[st.trigger])
	a := &action{
		world:   w,
		first:   w.assign(st.first),
		second:  w.assign(st.second),
		length:  st.length,
		choices: rand.New(rand.NewPCG(st.choices, 0)),
	}
	w.log.Info("SEARCH: "+st.String(), "first", a.first, "second", a.second)
	w.struck = a.first
	st.kind.apply(a)
}

// assign returns the machine that has a role now.
func (w *world) assign(r role) *machine {
	machines := w.current()
	if r == sameNode && slices.Contains(machines, w.struck) {
		return w.struck
	}
	if i := slices.Index(machines, w.leader()); i >= 0 {
		machines[0], machines[i] = machines[i], machines[0]
	}
	return machines[max(int(r), 0)%len(machines)]
}

// operate runs an operator's command on the leader, without waiting for the result. As on a real node, the command is
// repeated on the next leader after ErrNotLeader. After other errors, the operator tries again up to twice.
func (a *action) operate(command func(context.Context, *process) error) {
	e := a.era
	retries := a.choices.IntN(3)
	a.operations.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		for ; ctx.Err() == nil; sleep(ctx, 100*time.Millisecond) {
			for _, p := range *a.processes.Load() {
				if p.machine.era != e || !p.isRunning() || !p.IsLeader() {
					continue
				}
				err := command(ctx, p)
				a.log.Info("SEARCH: a command has ended", "node", p.ID(), "error", err)
				if errors.Is(err, cluster.ErrNotLeader) {
					continue
				}
				if retries--; err == nil || retries < 0 {
					return
				}
			}
		}
	})
}

func (a *action) transfer() {
	target := a.first.id
	if a.first == a.leader() {
		target = ""
	}
	a.operate(func(ctx context.Context, leader *process) error { return leader.TransferLeader(ctx, target) })
}

// maxNodes limits the growth of a cluster.
const maxNodes = 5

// addNode starts a node that asks to join. The node may reuse the name of a removed node, and its address too.
func (a *action) addNode() {
	if len(a.current()) >= maxNodes {
		return
	}
	id := a.newID()
	address := a.newAddress()
	if old := a.chooseRemoved(); old != nil && a.choices.IntN(2) == 0 {
		id = old.id
		address = pick(a.choices, address, old.address)
	}
	a.startJoining(id, address)
}

// chooseRemoved returns a removed machine of the current cluster whose ID and address are free, or nil.
func (a *action) chooseRemoved() *machine {
	for _, i := range a.choices.Perm(len(a.machines)) {
		old := a.machines[i]
		inUse := slices.ContainsFunc(a.current(), func(m *machine) bool { return m.id == old.id || m.address == old.address })
		if old.era == a.era && !inUse {
			return old
		}
	}
	return nil
}

// removeNode removes a member. Voters that were never restored go first, as otherwise no majority might remain.
func (a *action) removeNode() {
	a.operate(func(ctx context.Context, leader *process) error {
		for _, id := range leader.voters() {
			if slices.Contains(leader.machine.era.absent, id) {
				return leader.RemovePeer(ctx, id)
			}
		}
		if a.first.retired.Load() {
			// Another node may have the ID by now.
			return nil
		}
		// A node that is still joining may be added again after its removal.
		mayRejoin := a.first.joining.Load()
		err := leader.RemovePeer(ctx, a.first.id)
		if err == nil && !mayRejoin && !leader.crashed.Load() {
			a.first.retired.Store(true)
		}
		return err
	})
}

// replaceNode removes a member, and at once lets a node with its name and an empty directory join.
func (a *action) replaceNode() {
	old := a.first
	if a.choices.IntN(2) == 0 {
		// A node that is down does not learn of its removal.
		a.crashFor(old)
	}
	a.removeNode()
	a.operations.Wait()
	if !old.retired.Load() {
		return
	}
	a.startJoining(old.id, pick(a.choices, old.address, a.newAddress()))
}

func (a *action) breakLink(fault linkFault) {
	if a.first != a.second {
		a.network.inject(route{a.first.address, a.second.address}, fault, a.length)
	}
}

func (a *action) cutLink() {
	a.breakLink(dropPackets)
	a.first, a.second = a.second, a.first
	a.breakLink(dropPackets)
}

// breakLinks breaks the routes from the first node to all others, and if bothWays is true also the routes back.
func (a *action) breakLinks(fault linkFault, bothWays bool) {
	for _, m := range a.machines {
		if m.address == a.first.address {
			continue
		}
		a.network.inject(route{a.first.address, m.address}, fault, a.length)
		if bothWays {
			a.network.inject(route{m.address, a.first.address}, fault, a.length)
		}
	}
}

func (a *action) breakDisk(fault diskFault) {
	a.first.diskFaults[fault] = time.Now().Add(a.length)
	if a.first.process.isRunning() {
		a.first.process.disk.inject(fault, a.length)
	}
}

func (a *action) stopNode() {
	if a.first.process.isRunning() {
		a.first.process.stop()
		a.first.restartAt = time.Now().Add(a.length)
	}
}

func (a *action) crashFor(m *machine) {
	a.crash(m, a.choices.IntN(2) == 0)
	m.restartAt = time.Now().Add(a.length)
}

func (a *action) crashAll() {
	for _, m := range a.current() {
		a.crashFor(m)
		m.restartAt = time.Now().Add(a.upToLength())
	}
}

func (a *action) upToLength() time.Duration { return time.Duration(a.choices.Int64N(int64(a.length))) }

// split divides the machines into a random majority and a minority. The minority contains the first machine, unless it is
// empty.
func (a *action) split() (majority, minority []*machine) {
	machines := slices.DeleteFunc(a.current(), func(m *machine) bool { return m == a.first })
	a.choices.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	machines = append(machines, a.first)
	size := len(machines)/2 + 1
	return machines[:size], machines[size:]
}

// repairMajority checks progress while the faults of the other nodes continue.
func (a *action) repairMajority() {
	majority, _ := a.split()
	a.checkProgress(majority)
}

// loseMinority checks progress while the other nodes are down.
func (a *action) loseMinority() {
	majority, minority := a.split()
	for _, m := range minority {
		a.crash(m, a.choices.IntN(2) == 0)
		m.restartAt = time.Time{}
	}
	a.checkProgress(majority)
	for _, m := range minority {
		m.restartAt = time.Now()
	}
}
