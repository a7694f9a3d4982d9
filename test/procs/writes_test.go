package procs_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// writers create APIs with unique names at all nodes in turn, and record the
// acknowledged ones.
type writers struct {
	c     *clusters.Cluster
	stop  context.CancelFunc
	group errgroup.Group
	// avoided is a node that hangs, which clients do not use.
	avoided atomic.Pointer[processes.Process]

	mu     sync.Mutex
	acked  map[string]string // id to name
	newest uint64
	last   time.Time // time of the last acknowledgment
	count  atomic.Int64
}

func write(t *testing.T, c *clusters.Cluster, n int) *writers {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	w := &writers{c: c, stop: cancel, acked: map[string]string{}}
	nodes := slices.Clone(c.Nodes) // Joining may replace a node in the meantime.
	for i := range n {
		w.group.Go(func() error {
			for serial := 0; ctx.Err() == nil; serial++ {
				node := nodes[(i+serial)%len(nodes)]
				if node == w.avoided.Load() {
					continue
				}
				if err := w.one(ctx, node, fmt.Sprintf("w%d-%d", i, serial)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return w
}

// one makes one attempt. It does not retry a failed write, which may or may not
// have taken effect. Only acknowledged writes are guaranteed.
func (w *writers) one(ctx context.Context, p *processes.Process, name string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	began := time.Now()
	var made struct{ ID string }
	version, err := aws(ctx, p, "POST", "/restapis", map[string]any{"name": name}, &made)
	var refused *tenant.Error
	switch {
	case errors.As(err, &refused) && refused.Status/100 == 4 && refused.Status != http.StatusTooManyRequests && refused.Status != http.StatusConflict:
		return fmt.Errorf("create %s at %s: %w", name, p.ID, err)
	case err != nil:
		// The node is down, or there is no leader just now.
		select {
		case <-ctx.Done():
		case <-time.After(pollEvery):
		}
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acked[made.ID] = name
	w.newest = max(w.newest, version)
	w.last = began
	w.count.Add(1)
	return nil
}

// more waits for n more acknowledgements and returns how long that took.
func (w *writers) more(t *testing.T, n int64) time.Duration {
	t.Helper()
	began, goal := time.Now(), w.count.Load()+n
	eventually(t, "writes", func() error {
		if done := w.count.Load(); done < goal {
			return fmt.Errorf("%d of %d", done, goal)
		}
		return nil
	})
	return time.Since(began)
}

// after waits until a write that began after an instant is acknowledged, and
// returns the time since that instant.
func (w *writers) after(t *testing.T, instant time.Time) time.Duration {
	t.Helper()
	eventually(t, "a write after the fault", func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.last.After(instant) {
			return errors.New("none yet")
		}
		return nil
	})
	return time.Since(instant)
}

func (w *writers) end(t *testing.T) (acked map[string]string, newest uint64) {
	t.Helper()
	w.stop()
	if err := w.group.Wait(); err != nil {
		t.Error(err)
	}
	return w.acked, w.newest
}

// listing returns the APIs in a node's own replica, at the given version or a
// later one.
func listing(ctx context.Context, p *processes.Process, version uint64) (map[string]string, error) {
	all := map[string]string{}
	position := ""
	for {
		var page struct {
			Item     []struct{ ID, Name string }
			Position string
		}
		query := url.Values{"limit": {"500"}}
		if position != "" {
			query.Set("position", position)
		}
		if err := stale(ctx, p, "/restapis?"+query.Encode(), version, &page); err != nil {
			return nil, err
		}
		for _, item := range page.Item {
			all[item.ID] = item.Name
		}
		if position = page.Position; position == "" {
			return all, nil
		}
	}
}

// stale reads a node's own replica, once that has reached a version.
func stale(ctx context.Context, p *processes.Process, path string, version uint64, out any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.API+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("x-postern-consistency", "stale")
	req.Header.Set("x-postern-min-index", strconv.FormatUint(version, 10))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s at %s: %s", path, p.ID, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(out)
}

// checkReplicas checks that every node has all acknowledged writes, and that all
// nodes have the same data.
func checkReplicas(t *testing.T, c *clusters.Cluster, acked map[string]string, newest uint64) {
	t.Helper()
	ctx := within(t, patience)
	eventually(t, "a write at the end", func() error {
		version, err := aws(ctx, c.Nodes[0], "POST", "/restapis", map[string]any{"name": "the last one"}, nil)
		newest = max(newest, version)
		return err
	})
	// Writes that were in flight when the writers ended may still be committed
	// between two listings, but only for a short time.
	lists := make([]map[string]string, len(c.Nodes))
	eventually(t, "all nodes list the same", func() error {
		for i, p := range c.Nodes {
			var err error
			if lists[i], err = listing(ctx, p, newest); err != nil {
				return err
			}
			if !maps.Equal(lists[0], lists[i]) {
				return fmt.Errorf("%s has %d APIs, %s has %d, not the same ones", p.ID, len(lists[i]), c.Nodes[0].ID, len(lists[0]))
			}
		}
		return nil
	})
	for i, p := range c.Nodes {
		lost := 0
		for id, name := range acked {
			if lists[i][id] != name {
				lost++
			}
		}
		if lost > 0 {
			t.Errorf("%s lacks %d of %d acknowledged writes", p.ID, lost, len(acked))
		}
	}
	t.Logf("%d acknowledged, %d there on each of %d nodes", len(acked), len(lists[0]), len(c.Nodes))
}

// TestLeaderKilledUnderWrites checks guarantee 1 for one crash at a time: writes
// that were acknowledged before and during each failover are on all nodes after
// it.
func TestLeaderKilledUnderWrites(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, Edges: 1})
	w := write(t, c, 16)
	w.more(t, 200)
	var failovers []time.Duration
	for range 3 {
		leader, err := c.Leader(within(t, patience))
		if err != nil {
			t.Fatal(err)
		}
		killed := time.Now()
		if err := leader.Kill(); err != nil {
			t.Fatal(err)
		}
		failovers = append(failovers, w.after(t, killed))
		next, err := c.Leader(within(t, patience))
		if err != nil {
			t.Fatal(err)
		}
		if next == leader {
			t.Errorf("%s is dead and leads", leader.ID)
		}
		w.more(t, 100)
		if err := clusters.StartAll(within(t, patience), leader); err != nil {
			t.Fatal(err)
		}
		w.more(t, 100)
	}
	slices.Sort(failovers)
	t.Logf("leader killed to first acknowledged write: %v", failovers)
	acked, newest := w.end(t)
	checkReplicas(t, c, acked, newest)
}

// TestLeaderPausedUnderWrites pauses the leader. When the node resumes, it believes that it is still the leader, but it
// must not acknowledge any write on that basis.
func TestLeaderPausedUnderWrites(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, ShortHeartbeat: true, Edges: 1})
	w := write(t, c, 12)
	w.more(t, 100)
	for range 2 {
		leader, err := c.Leader(within(t, patience))
		if err != nil {
			t.Fatal(err)
		}
		w.avoided.Store(leader)
		if err := leader.Pause(); err != nil {
			t.Fatal(err)
		}
		t.Logf("leader paused to first acknowledged write: %v", w.after(t, time.Now()))
		w.more(t, 50)
		if err := leader.Resume(); err != nil {
			t.Fatal(err)
		}
		w.avoided.Store(nil)
		w.more(t, 50)
	}
	acked, newest := w.end(t)
	checkReplicas(t, c, acked, newest)
}

// TestAllNodesKilled checks guarantee 1 for a power failure, after which only
// the disks are left. It also checks guarantee 3: the version that an edge shows
// never decreases.
func TestAllNodesKilled(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, Edges: 2, OwnPorts: true})
	customer := settle(t, c)
	watchers := serving(t, c, customer)
	w := write(t, c, 12)
	for range 2 {
		w.more(t, 200)
		if err := clusters.KillAll(c.Nodes...); err != nil {
			t.Fatal(err)
		}
		more(t, watchers, 20)
		if err := clusters.StartAll(within(t, patience), c.Nodes...); err != nil {
			t.Fatal(err)
		}
		w.more(t, 20)
	}
	acked, newest := w.end(t)
	mustWait(t, c, newest)
	more(t, watchers, 1)
	end(t, watchers)
	acked[customer.API] = "tenant"
	checkReplicas(t, c, acked, newest)
}

// TestEverythingKilled kills all processes of all roles at once, then starts all
// again.
func TestEverythingKilled(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3, Edges: 1, OwnPorts: true})
	customer := settle(t, c)
	w := write(t, c, 8)
	w.more(t, 100)
	if err := clusters.KillAll(c.All()...); err != nil {
		t.Fatal(err)
	}
	acked, newest := w.end(t)
	if err := clusters.StartAll(within(t, patience), c.All()...); err != nil {
		t.Fatal(err)
	}
	mustWait(t, c, newest)
	version, err := customer.Call(t.Context(), customer.Client(c.Edges[0]))
	if err != nil {
		t.Fatal(err)
	}
	if version < newest {
		t.Errorf("the edge decides by version %d after the barrier of %d", version, newest)
	}
	acked[customer.API] = "tenant"
	checkReplicas(t, c, acked, newest)
}
