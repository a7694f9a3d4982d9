package cluster_test

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/test/poll"
)

// A leadership transfer leaves no write with an unknown outcome. Each write is either committed, or refused
// so that it can be retried on the next leader.
func TestHandOverLeavesNoWriteOpen(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.ready()
	leader := l.nodes[l.leader()]
	ended := make(chan error)
	var written atomic.Int64
	const writers = 8
	for i := range writers {
		go func() {
			var err error
			for n := 0; err == nil; n++ {
				_, err = leader.Propose(ctx(t), put(strconv.Itoa(i), strconv.Itoa(n)))
				written.Add(1)
			}
			ended <- err
		}()
	}
	poll.Until(t, "some writes", func() bool { return written.Load() > 50 })
	if err := leader.HandOverLeadership(ctx(t)); err != nil {
		t.Error(err)
	}
	for range writers {
		if err := <-ended; !errors.Is(err, cluster.ErrNotLeader) {
			t.Errorf("a write: %v", err)
		}
	}
}

// Raft's own transfer leaves a node unable to lead after this sequence, in about every second attempt.
func TestInterruptedTransfers(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2", "n3")
	l.ready()
	for round := range 3 {
		l.transfer("n1")
		l.setCut("n2", true)
		l.write("a", strconv.Itoa(round))
		for range 2 {
			if err := l.nodes["n1"].TransferLeader(ctx(t), "n2"); err == nil {
				t.Fatal("a transfer to an unreachable node succeeded")
			}
		}
		l.setCut("n3", true)
		poll.Until(t, "n1 steps down", func() bool { return !l.nodes["n1"].IsLeader() })
		l.setCut("n2", false)
		l.setCut("n3", false)
		poll.Until(t, "n1 leads and writes", func() bool {
			l.transfer("n1")
			_, err := l.nodes["n1"].Propose(ctx(t), put("b", strconv.Itoa(round)))
			return err == nil
		})
	}
}

// A leader whose followers respond to heartbeats, but store nothing, reports that it cannot commit.
func TestLeaderThatCannotCommit(t *testing.T) {
	l, disks := newDiskLab(t, func(c *cluster.Config) { c.LeaseTimeout = c.HeartbeatTimeout })
	var leader *labNode
	poll.Until(t, "the leader reports the problem", func() bool {
		leader = l.nodes[l.leader()]
		for id, d := range disks {
			d.setHung(id != leader.ID())
		}
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _ = leader.Propose(short, put("a", "2"))
		if errors.Is(leader.Ready(), cluster.ErrCannotCommit) && metric(t, leader, "postern_cluster_commit_stalled_state") == 1 {
			return true
		}
		// A busy machine can cost the leader its office, and an election needs the disks.
		for _, d := range disks {
			d.setHung(false)
		}
		return false
	})
	for _, d := range disks {
		d.setHung(false)
	}
	l.ready()
	l.write("a", "3")
}

func TestLeaderHandsOverItsRemoval(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2")
	l.ready()
	poll.Until(t, "n1 hands over", func() bool {
		l.transfer("n1")
		err := l.nodes["n1"].RemovePeer(ctx(t), "n1")
		if err == nil {
			t.Fatal("the leader removed itself")
		}
		return errors.Is(err, cluster.ErrNotLeader) && l.nodes["n2"].IsLeader()
	})
}
