package bench

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
)

// patience is the timeout for a benchmark's setup. It does not apply to the measurement.
const patience = time.Minute

func TestMain(m *testing.M) {
	if kind := os.Getenv(bareEnv); kind != "" {
		if err := serveBare(kind); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	if os.Getenv(clientEnv) != "" {
		if err := beClient(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	code := m.Run()
	if built != "" {
		_ = os.RemoveAll(built)
	}
	os.Exit(code)
}

// built is the directory of the binary, if a benchmark needed the binary.
var built string

// binary builds postern once, when a benchmark first needs it.
var binary = sync.OnceValues(func() (name string, err error) {
	if built, err = os.MkdirTemp("", "postern-bench-"); err != nil {
		return "", err
	}
	return clusters.Build(context.Background(), built)
})

func build(b *testing.B) string {
	b.Helper()
	name, err := binary()
	if err != nil {
		b.Fatal(err)
	}
	return name
}

// cluster runs the roles in separate processes until the benchmark ends.
func cluster(b *testing.B, nodes, edges int, edgeArgs ...string) *clusters.Cluster {
	b.Helper()
	c, err := clusters.New(clusters.Config{
		Binary:         build(b),
		Dir:            b.TempDir(),
		Nodes:          nodes,
		ShortHeartbeat: true,
		Edges:          edges,
		OwnPorts:       true,
		EdgeArgs:       edgeArgs,
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	if err := c.Start(soon(b)); err != nil {
		b.Fatal(err)
	}
	return c
}

func soon(b *testing.B) context.Context {
	ctx, cancel := context.WithTimeout(b.Context(), patience)
	b.Cleanup(cancel)
	return ctx
}

// percentile returns the percentile p of all. It sorts all in place.
func percentile(all []time.Duration, p float64) time.Duration {
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[min(len(all)-1, int(float64(len(all))*p))]
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
