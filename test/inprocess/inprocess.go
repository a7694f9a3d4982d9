// Package inprocess runs a cluster in the process of a test. Unlike posterntest, it accepts every setting of package local.
package inprocess

import (
	"context"
	"sync"
	"testing"

	"github.com/posternhq/postern/deploy/local"
)

// Run starts a cluster and waits until it is ready. The cluster runs until the test ends, or until stop is called.
func Run(t testing.TB, cfg local.Config) (cluster *local.Cluster, stop func()) {
	t.Helper()
	cluster, err := local.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- cluster.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	select {
	case <-cluster.Ready():
	case err := <-ended:
		ended <- nil
		t.Fatalf("the cluster ended: %v", err)
	}
	return cluster, stop
}
