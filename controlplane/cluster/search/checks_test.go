package search

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/test/linearize"
)

const (
	heartbeatTimeout = time.Second
	// progressBound is the bound of guarantee 16.
	progressBound = 20 * heartbeatTimeout
	// catchUpBound limits how long all members may take to reach the newest version after the last fault.
	catchUpBound = time.Minute
	// pollInterval is the interval at which the checks look at the cluster.
	pollInterval = 100 * time.Millisecond
)

// check names a property that every run must have.
type check string

const (
	durableWrites    check = "acknowledged writes"
	linearizability  check = "linearizability"
	equalStates      check = "equal states"
	progress         check = "progress"
	catchingUp       check = "catching up"
	unexpectedExit   check = "unexpected exit"
	leakedGoroutines check = "leaked goroutines"

	durableStorage     check = "durable storage"
	oneVote            check = "one vote"
	oneLeader          check = "one leader"
	risingTerms        check = "rising terms"
	logMatching        check = "log matching"
	leaderCompleteness check = "leader completeness"
)

type failure struct {
	check  check
	detail string
}

func (f *failure) String() string { return fmt.Sprintf("%s: %s", f.check, f.detail) }

// checkRegisters compares a process's registers with those of other processes at the same version. Every write changes
// a register, so this finds a wrong entry at once, even if a raft snapshot would repair the node later.
func (w *world) checkRegisters(p *process) {
	e := p.machine.era
	v := p.StaleView()
	p.disk.auditor.applied(v.Index())
	var content strings.Builder
	for i := range registers {
		register := readRegister(v, e.register(i))
		fmt.Fprintf(&content, "[%s, version %d]", register.Value, register.Version)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	first, seen := e.contents[v.Index()]
	if !seen {
		e.contents[v.Index()] = content.String()
	} else if first != content.String() {
		w.fail(equalStates, "at version %d, %v has %s, but another node has %s", v.Index(), p.machine, &content, first)
	}
}

// repair ends all faults of the machines and between them, and starts their nodes.
func (w *world) repair(machines []*machine) {
	w.network.repair(addressesOf(machines))
	for _, m := range machines {
		clear(m.diskFaults[:])
		if m.process.isRunning() {
			m.process.disk.repair()
		}
		// A process that is shutting down is restarted when it has exited.
		if !m.process.isRunning() || !m.restartAt.IsZero() {
			m.restartAt = time.Now()
		}
	}
	w.pass(pollInterval, nil)
}

// isMajority reports whether the machines contain a majority of every membership that a node knows. The
// memberships differ while a change is not committed, or has not reached a node. One of the machines must know a
// membership, because new nodes without a log cannot hold an election.
func (w *world) isMajority(machines []*machine) bool {
	known := false
	for _, m := range w.current() {
		if m.process == nil {
			continue
		}
		voters := m.process.voters()
		known = known || len(voters) > 0 && slices.Contains(machines, m)
		present := slices.DeleteFunc(slices.Clone(voters), func(id string) bool {
			return !slices.ContainsFunc(machines, func(m *machine) bool { return m.raftID() == id && !m.retired.Load() })
		})
		if len(voters) > 0 && len(present) <= len(voters)/2 {
			return false
		}
	}
	return known
}

// checkProgress repairs some machines, and checks that a write succeeds in time. If those machines are no majority, it
// repairs all machines.
func (w *world) checkProgress(machines []*machine) {
	w.operations.Wait()
	w.repair(machines)
	began := time.Now()
	for !w.era.acknowledgedSince(began) && w.failure.Load() == nil {
		incomplete := slices.ContainsFunc(w.current(), func(m *machine) bool { return !slices.Contains(machines, m) })
		if incomplete && !w.isMajority(machines) {
			w.checkProgress(w.current())
			return
		}
		if time.Since(began) > progressBound {
			w.fail(progress, "no write succeeded for %v after the repair of %v\n%s", progressBound, machines, w.describe())
		}
		w.pass(pollInterval, nil)
	}
}

// describe returns the state of each node of the current cluster.
func (w *world) describe() string {
	var lines []string
	for _, m := range w.current() {
		p := m.process
		if !p.isRunning() {
			lines = append(lines, fmt.Sprintf("\t%v is stopped", m))
			continue
		}
		leader, _ := p.Leader()
		lines = append(lines, fmt.Sprintf("\t%v: term %d, leader %q, version %d, voters %v, readiness error: %v",
			m, p.Term(), leader, p.StaleView().Index(), p.voters(), p.Ready()))
	}
	return strings.Join(lines, "\n")
}

// checkFinalState waits until all members have the same version, and checks that version. The clients must have stopped.
func (w *world) checkFinalState() {
	for began := time.Now(); w.failure.Load() == nil; w.pass(pollInterval, nil) {
		if views := w.readAllMembers(); views != nil {
			w.checkViews(views)
			return
		}
		if time.Since(began) > catchUpBound {
			w.fail(catchingUp, "the members differ %v after the last fault\n%s", catchUpBound, w.describe())
		}
	}
}

// readAllMembers returns each member's View, or nil unless all members are ready, have their votes and have the same version.
func (w *world) readAllMembers() map[*machine]*state.View {
	leader := w.leader()
	if leader == nil {
		return nil
	}
	newest, err := leader.process.ReadView(context.Background())
	if err != nil {
		return nil
	}
	views := map[*machine]*state.View{}
	for _, m := range w.current() {
		if !leader.process.hasMember(m) {
			continue
		}
		if !m.demoted && !leader.process.IsVoter(m.id) {
			return nil
		}
		views[m] = m.process.StaleView()
		if !m.process.isRunning() || m.process.Ready() != nil || views[m].Index() != newest.Index() {
			return nil
		}
	}
	return views
}

func (w *world) checkViews(views map[*machine]*state.View) {
	var first *state.View
	for m, v := range views {
		if first == nil {
			first = v
		}
		if v.Hash() != first.Hash() {
			w.fail(equalStates, "%v differs from another node at version %d", m, v.Index())
		}
		w.checkReceipts(m, v)
	}
}

// checkReceipts checks that a final View contains the backup and all acknowledged writes, and that it contains no other
// writes except those with an unknown outcome.
func (w *world) checkReceipts(m *machine, v *state.View) {
	expected := map[string]outcome{}
	if w.era.backup != nil {
		for value := range receiptsIn(w.era.backup.view) {
			expected[value] = acknowledged
		}
	}
	for _, attempt := range w.era.writes {
		expected[attempt.value] = attempt.outcome
	}
	found := receiptsIn(v)
	for _, value := range slices.Sorted(maps.Keys(expected)) {
		if expected[value] == acknowledged && !found[value] {
			w.fail(durableWrites, "%v lacks %s, which was acknowledged", m, value)
		}
	}
	for value := range found {
		if result, known := expected[value]; !known || result == refused {
			w.fail(durableWrites, "%v has %s, which was refused or is not in the backup", m, value)
		}
	}
}

func receiptsIn(v *state.View) map[string]bool {
	values := map[string]bool{}
	for record := range v.Records() {
		if record.GetKey().GetAccount() == receiptAccount {
			values[record.GetKey().GetId()] = true
		}
	}
	return values
}

// checkHistories checks linearizability after the run. It runs in real time, because it has a timeout.
func (w *world) checkHistories() {
	for _, e := range w.eras {
		// A write with an unknown outcome matters only if a read has returned its value.
		for _, attempt := range e.writes {
			if attempt.outcome == unknown && e.observed[attempt.value] {
				attempt.record(linearize.Output{Unknown: true})
			}
		}
		if err := e.recorder.Check(time.Minute); err != nil {
			w.fail(linearizability, "%v", err)
		}
	}
}
