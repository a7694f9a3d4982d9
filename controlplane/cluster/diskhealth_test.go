package cluster

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
)

// A single node would otherwise refuse writes forever after one failed raft snapshot.
func TestFileErrorExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &diskHealth{errors: prometheus.NewCounter(prometheus.CounterOpts{Name: "errors"})}
		d.recordFileError(syscall.EIO)
		if err := d.err(); !errors.Is(err, ErrDisk) {
			t.Errorf("right after the failure, the error is %v", err)
		}
		time.Sleep(fileErrorDuration)
		if err := d.err(); err != nil {
			t.Errorf("the error has not expired: %v", err)
		}
	})
}

// In an idle cluster, a follower would otherwise stay unready after its disk has recovered.
func TestOtherWritesClearLogError(t *testing.T) {
	d := &diskHealth{errors: prometheus.NewCounter(prometheus.CounterOpts{Name: "errors"})}
	if err := newWatchedLog(nil, nil, d).retryUntilWritten(syscall.EIO, func() error { return nil }); err != nil || d.err() != nil {
		t.Errorf("after a successful retry, the errors are %v and %v", err, d.err())
	}
	d.recordWriteError(syscall.EIO)
	store, err := newTrackedSnapshotStore(raft.NewInmemSnapshotStore(), &boundedLog{}, 1, d)
	if err != nil {
		t.Fatal(err)
	}
	sink, err := store.Create(1, 1, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil || d.err() != nil {
		t.Errorf("after a snapshot, the errors are %v and %v", err, d.err())
	}
}
