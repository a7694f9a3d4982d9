package publish

import (
	"math"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/fault"
)

// maxLateSnapshots limits the snapshots that wait on one stream. Versions that follow each other within that fraction of the
// delay share a snapshot.
const maxLateSnapshots = 64

// lateSnapshot is a snapshot that the fault `snapshots … late` holds back. It builds on the one before it.
type lateSnapshot struct {
	*delivery
	since time.Time
	// proof is the newest confirmation that this snapshot allows to be sent. A lease thus ages by the delay, and no more.
	proof heartbeatConfirmation
}

// sendLate takes the place of the immediate delivery while versions are delayed. It returns the proof of the snapshot that it has
// sent, if any. Everything else on the stream flows as usual.
func (s *subscription) sendLate(delay time.Duration) (proof heartbeatConfirmation, err error) {
	if err := s.holdBackNewestVersion(delay); err != nil {
		return proof, err
	}
	newest := s.p.clients.lastConfirmation(s.carrier)
	if i := slices.IndexFunc(s.late, func(l lateSnapshot) bool { return l.index >= newest.requiredIndex }); i >= 0 {
		s.late[i].proof = newest
	}
	if s.timeUntilLateSnapshot(delay) != 0 {
		return proof, nil
	}
	// All snapshots that have become due during the wait for an acknowledgment go together, or they would pile up.
	due := s.late[0]
	s.late = slices.Delete(s.late, 0, 1)
	for s.timeUntilLateSnapshot(delay) == 0 {
		next := s.late[0]
		s.late = slices.Delete(s.late, 0, 1)
		due.delivery = due.followedBy(next.delivery)
		if next.proof.seq > due.proof.seq {
			due.proof = next.proof
		}
	}
	return due.proof, s.sendSnapshot(due.delivery)
}

func (s *subscription) holdBackNewestVersion(delay time.Duration) (err error) {
	if s.feed.processedIndex() <= s.newestLateIndex() {
		return nil
	}
	next := lateSnapshot{since: s.p.cfg.Sched.Now()}
	if last := len(s.late) - 1; last >= maxLateSnapshots {
		// The client has stopped acknowledging.
		s.late = s.late[:last]
	} else if last >= 0 && next.since.Sub(s.late[last].since) < delay/maxLateSnapshots {
		next = s.late[last]
		s.late = s.late[:last]
	}
	if next.delivery, err = s.scope.deliverySince(s.newestLateIndex()); err != nil {
		return err
	}
	if next.hasChanges() {
		s.p.cfg.Faults.HitSnapshots(s.carrier.key.id, fault.Late)
	}
	s.late = append(s.late, next)
	return nil
}

// newestLateIndex returns the version that the client will have after all snapshots that wait.
func (s *subscription) newestLateIndex() uint64 {
	if len(s.late) == 0 {
		return s.sent.Load()
	}
	return s.late[len(s.late)-1].index
}

// timeUntilLateSnapshot returns the longest duration if no snapshot waits only for its time.
func (s *subscription) timeUntilLateSnapshot(delay time.Duration) time.Duration {
	if len(s.late) == 0 || !s.readyForSnapshot() {
		return math.MaxInt64
	}
	return max(delay-s.p.cfg.Sched.Now().Sub(s.late[0].since), 0)
}
