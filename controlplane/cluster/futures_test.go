package cluster

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// blockedMachine applies no entry until it is released.
type blockedMachine struct {
	raft.MockFSM
	released chan struct{}
}

func (m *blockedMachine) Apply(*raft.Log) any {
	<-m.released
	return nil
}

// TestShutdownEndsEveryWait shuts raft down while committed entries are queued for the state machine.
func TestShutdownEndsEveryWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := raft.DefaultConfig()
		cfg.LocalID = "n1"
		cfg.LogOutput = io.Discard
		store := raft.NewInmemStore()
		address, transport := raft.NewInmemTransport("")
		machine := &blockedMachine{released: make(chan struct{})}
		r, err := raft.NewRaft(cfg, machine, store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		if err := r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: cfg.LocalID, Address: address}}}).Error(); err != nil {
			t.Fatal(err)
		}
		<-r.LeaderCh()

		futures := futureWaiter{down: make(chan struct{})}
		var results []<-chan error
		for range 20 {
			for _, future := range []raft.Future{r.Apply(nil, 0), r.Barrier(0), r.AddNonvoter(cfg.LocalID, address, 0, 0)} {
				results = append(results, futures.start(func() error { return futures.result(future) }))
			}
			synctest.Wait()
		}
		ended := r.Shutdown()
		close(machine.released)
		if err := ended.Error(); err != nil {
			t.Fatal(err)
		}
		close(futures.down)

		results = append(results, futures.start(func() error { return futures.result(r.Barrier(0)) }))
		for i, result := range results {
			select {
			case err := <-result:
				if err != nil && !errors.Is(err, raft.ErrRaftShutdown) {
					t.Errorf("future %d ended with %v, want success or %v", i, err, raft.ErrRaftShutdown)
				}
			case <-time.After(time.Minute):
				t.Fatalf("future %d is still awaited after the shutdown", i)
			}
		}
	})
}
