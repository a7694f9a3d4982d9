package bench

import (
	"fmt"
	"testing"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/tenant"
)

// BenchmarkProgramming measures one change at a time: the time from the request until the barrier reports that both
// edges have applied the change, and the time until the request is acknowledged.
func BenchmarkProgramming(b *testing.B) {
	c := cluster(b, 3, 2)
	t, err := tenant.New(soon(b), c)
	if err != nil {
		b.Fatal(err)
	}
	leader, err := c.Leader(soon(b))
	if err != nil {
		b.Fatal(err)
	}
	conn, err := leader.Conn()
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	admin := adminv1.NewAdminClient(conn)
	var written, programmed []time.Duration
	for n := 0; b.Loop(); n++ {
		began := time.Now()
		version, err := t.Touch(b.Context(), leader, fmt.Sprint(n))
		if err != nil {
			b.Fatal(err)
		}
		written = append(written, time.Since(began))
		if err := atEdges(b.Context(), admin, version); err != nil {
			b.Fatal(err)
		}
		programmed = append(programmed, time.Since(began))
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ms(percentile(written, 0.5)), "ms-write-p50")
	b.ReportMetric(ms(percentile(written, 0.99)), "ms-write-p99")
	b.ReportMetric(ms(percentile(programmed, 0.5)), "ms-edges-p50")
	b.ReportMetric(ms(percentile(programmed, 0.99)), "ms-edges-p99")
}
