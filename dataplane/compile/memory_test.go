package compile

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy/workload"
	"github.com/posternhq/postern/internal/delivery"
)

// BenchmarkTableMemory measures the heap that an edge retains for 10,000 APIs before their first requests. Each API has
// one stage with a workload's policy.
func BenchmarkTableMemory(b *testing.B) {
	const workloadAPI = "us-east-1:111122223333:abcde12345"
	for _, name := range []string{"W1", "W2", "W7", "W9"} {
		b.Run(name, func(b *testing.B) {
			w, err := workload.New(name)
			if err != nil {
				b.Fatal(err)
			}
			var all []delivery.Resource
			for i := range 10_000 {
				id := fmt.Sprintf("a%09d", i)
				stage := stageMessage(id, "prod", "d1", "")
				document := strings.ReplaceAll(string(w.Document), workloadAPI, stage.GetRegion()+":"+stage.GetAccount()+":"+id)
				all = append(all, apiOf(b, id, "PRIVATE"), stageOf(b, id, "prod", "d1", document))
			}
			before := liveHeapMB()
			var table *Table
			for b.Loop() {
				table, _ = Compile(nil, delivery.Update{Index: 1, Full: true, Changed: all})
			}
			b.ReportMetric(liveHeapMB()-before, "MB")
			runtime.KeepAlive(all)
			if rejections := table.Rejections(); len(rejections) > 0 {
				b.Fatalf("%d resources were rejected", len(rejections))
			}
		})
	}
}

func liveHeapMB() float64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc) / 1e6
}
