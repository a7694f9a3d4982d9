package cluster

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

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
