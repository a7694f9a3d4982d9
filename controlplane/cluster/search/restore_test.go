package search

import (
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
)

// backup is a saved state.
type backup struct{ view *state.View }

// restore simulates a disaster. All machines crash, and the operator restores a backup for a subset of their addresses.
// The new cluster lists either those nodes or, if they are a majority, all the old nodes as its voters. Each of the other
// machines may boot again with its old data.
func (a *action) restore() {
	from := a.chooseBackup()
	old := a.current()
	for _, m := range old {
		a.crash(m, true)
		m.restartAt = time.Time{}
		if a.choices.IntN(4) == 0 {
			// The data of an older release has no identity.
			_ = os.Remove(filepath.Join(m.dir, "cluster.json"))
			must(recordSync(m.dir))
		}
		// An initial voter without data is no old node. It would take the place of a voter that was not restored, and
		// could lead although the clients do not know it.
		isUnusedVoter := len(m.bootstrap) > 0 && m.replica.numbers[currentTermKey] == 0
		if a.choices.IntN(4) > 0 && !isUnusedVoter {
			m.restartAt = time.Now().Add(a.upToLength())
		}
	}
	a.choices.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
	replaced := old[:1+a.choices.IntN(len(old))]
	listed := replaced
	if len(replaced) > len(old)/2 && a.choices.IntN(4) > 0 {
		listed = old
	}
	var voters []cluster.Server
	for _, m := range listed {
		voters = append(voters, cluster.Server{ID: m.id, Address: m.address})
	}

	a.beginEra(from)
	for _, m := range listed[len(replaced):] {
		a.era.absent = append(a.era.absent, m.id)
	}
	// Until their first election, only --seen distinguishes the nodes of two restores of one backup.
	options := cluster.RestoreOptions{Seen: a.restoredIndex}
	for _, m := range replaced {
		restored := a.newMachine(m.id, m.address)
		index, err := cluster.Restore(restored.dir, m.id, voters, from.view, options, func(string) error { return nil })
		if err != nil {
			a.fail(unexpectedExit, "restore %v: %v", restored, err)
			return
		}
		a.restoredIndex = index
		restored.replica.snapshot = position{index: index, term: 1}
		restored.restartAt = time.Now().Add(a.upToLength() / 4)
	}
}

// chooseBackup saves the state of a random node, and returns that backup or an earlier one.
func (a *action) chooseBackup() *backup {
	running := slices.DeleteFunc(a.current(), func(m *machine) bool { return !m.process.isRunning() })
	saved := &backup{view: state.New().View()}
	if len(running) > 0 {
		saved.view = pick(a.choices, running...).process.StaleView()
	}
	a.backups = append(a.backups, saved)
	return pick(a.choices, saved, pick(a.choices, a.backups...))
}
