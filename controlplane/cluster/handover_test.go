package cluster_test

import (
	"errors"
	"strconv"
	"sync/atomic"
	"testing"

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
