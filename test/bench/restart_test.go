package bench

import (
	"fmt"
	"net/http"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/test/tenant"
)

// BenchmarkRestart measures how long a stopped `postern dev` with deployed APIs takes to become ready again. The limits
// are 1 s with 1,000 APIs and 3 s with 10,000.
func BenchmarkRestart(b *testing.B) {
	needsProc(b)
	sizes := []int{1_000, 10_000}
	if testing.Short() {
		sizes = sizes[:1] // Creating the larger sizes takes minutes.
	}
	for _, apis := range sizes {
		b.Run(fmt.Sprintf("apis=%d", apis), func(b *testing.B) {
			data := filepath.Join(b.TempDir(), "data")
			fill(b, data, apis)
			var all, used []time.Duration
			for b.Loop() {
				cmd, took := dev(b, nil, "--data", data)
				all, used = append(all, took), append(used, processor(b, cmd.Process.Pid))
				b.StopTimer()
				stop(b, cmd)
				b.StartTimer()
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(ms(percentile(all, 0.5)), "ms-p50")
			b.ReportMetric(ms(percentile(used, 0.5)), "cpu-ms-p50")
		})
	}
}

// fill creates a cluster with deployed APIs in a data directory, and stops the cluster.
func fill(b *testing.B, data string, apis int) {
	b.Helper()
	var addresses struct{ API string }
	cmd, _ := dev(b, &addresses, "--data", data)
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}
	call := func(method, path string, in, out any) error {
		_, err := tenant.AWS(soon(b), client, addresses.API, method, path, in, out)
		return err
	}
	deploy := func(i int) error {
		var made struct{ ID, RootResourceID string }
		if err := call("POST", "/restapis", map[string]any{"name": fmt.Sprint("api ", i)}, &made); err != nil {
			return err
		}
		root := "/restapis/" + made.ID + "/resources/" + made.RootResourceID + "/methods/GET"
		for _, step := range []struct {
			method, path string
			in           map[string]any
		}{
			{"PUT", root, map[string]any{"authorizationType": "NONE"}},
			{"PUT", root + "/integration", map[string]any{"type": "MOCK"}},
			{"POST", "/restapis/" + made.ID + "/deployments", map[string]any{"stageName": "test"}},
		} {
			if err := call(step.method, step.path, step.in, nil); err != nil {
				return err
			}
		}
		return nil
	}
	var clients sync.WaitGroup
	for c := range 64 {
		clients.Go(func() {
			for i := c; i < apis; i += 64 {
				if err := deploy(i); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	clients.Wait()
	stop(b, cmd)
}
