package publish_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/receive"
	"github.com/posternhq/postern/internal/syncclient"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/poll"
)

var (
	originalCluster = &syncv1.Cluster{Id: "original"}
	emptyCluster    = &syncv1.Cluster{Id: "empty"}
	firstRestore    = &syncv1.Cluster{Id: "first", RestoredUnixNano: 1, FirstVersion: 1000}
	secondRestore   = &syncv1.Cluster{Id: "second", RestoredUnixNano: 2, FirstVersion: 1000}
)

// sibling starts another cluster of one node with the same keys. Its state contains the places of l if listed is true.
func (l *lab) sibling(identity *syncv1.Cluster, listed bool) *lab {
	other := &lab{t: l.t, ca: l.ca, record: l.record, keyDir: l.keyDir, index: identity.GetFirstVersion()}
	other.identity.Store(identity)
	other.nodes = []*node{other.start("n1")}
	other.lead(other.nodes[0])
	var places []*statev1.Record
	for r := range l.nodes[0].store.View().All(statev1.Type_TYPE_PLACE) {
		if listed {
			places = append(places, proto.CloneOf(r))
		}
	}
	other.commit(places)
	return other
}

// advance commits n versions, in which the API is deployed.
func (l *lab) advance(n int) {
	for range n {
		l.commit(deployed("aaaaaaaaaa", "d1", allow))
	}
}

func (l *lab) hasPlaceholder() bool {
	key := state.Key{Type: statev1.Type_TYPE_PLACE, ID: state.UnlistedCarrier + "/edge"}
	return l.nodes[0].store.View().Get(key) != nil
}

// traveller is an edge whose only server address leads to a cluster that the test chooses.
type traveller struct {
	*edge
	home   *lab
	change func(*receive.Config)

	mu    sync.Mutex
	at    *lab
	conns []*grpc.ClientConn
	log   strings.Builder
}

// startTraveller starts an edge in a new cluster, and returns when the edge has some versions of that cluster.
func startTraveller(t *testing.T, identity *syncv1.Cluster, change func(*receive.Config)) *traveller {
	home := newLab(t, 1).sibling(identity, false)
	e := &traveller{home: home, at: home, change: change}
	e.edge = home.joined("edge-1", e.configure)
	home.advance(10)
	home.reached(0)
	return e
}

func (e *traveller) configure(c *receive.Config) {
	c.Logger = slog.New(slog.NewTextHandler(e, nil))
	c.Dial = func(string) (grpc.ClientConnInterface, error) {
		e.mu.Lock()
		defer e.mu.Unlock()
		conn, err := e.at.dial(e.at.nodes[0].addr)
		e.conns = append(e.conns, conn)
		return conn, err
	}
	if e.change != nil {
		e.change(c)
	}
}

func (e *traveller) Write(line []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.log.Write(line)
}

// meet ends the edge's connections, and leads its next ones to a cluster.
func (e *traveller) meet(l *lab) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.at = l
	e.log.Reset()
	for _, conn := range e.conns {
		_ = conn.Close()
	}
	e.conns = nil
}

func (e *traveller) awaitLog(text string) {
	e.home.t.Helper()
	poll.Until(e.home.t, "the edge logs "+text, func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		return strings.Contains(e.log.String(), text)
	})
}

func ephemeral(bound time.Duration) func(*receive.Config) {
	return func(c *receive.Config) {
		c.Ephemeral = true
		c.MaxStaleness = bound
	}
}

func TestEdgeMovesToRestoredClusterForGood(t *testing.T) {
	dir := t.TempDir()
	e := startTraveller(t, originalCluster, func(c *receive.Config) { c.Dir = dir })
	restored := e.home.sibling(firstRestore, true)
	e.meet(restored)
	restored.reached(0)
	if restored.hasPlaceholder() {
		t.Error("an edge that has moved blocks waits")
	}
	version := e.Index()

	// Only the identity protects the edge, because the old cluster overtakes its version and has removed it.
	e.home.advance(1100)
	e.home.removePlace("edge-1")
	e.meet(e.home)
	e.awaitLog("belongs to cluster original")
	if err := e.stop(); err != nil {
		t.Fatal(err)
	}
	e.meet(e.home)
	e.edge = e.home.edge("edge-1", e.configure)
	e.awaitLog("belongs to cluster original")
	if e.Index() != version {
		t.Errorf("the edge has version %d, want %d", e.Index(), version)
	}
	poll.Until(t, "the old cluster blocks waits", e.home.hasPlaceholder)
	if err := e.CheckServer(t.Context(), "old", e.home.nodes[0].conn); err == nil {
		t.Error("the edge would send calls to the old cluster")
	}
	if err := e.CheckServer(t.Context(), "new", restored.nodes[0].conn); err != nil {
		t.Errorf("the edge would send no calls to its own cluster: %v", err)
	}

	e.meet(restored)
	restored.advance(1)
	restored.reached(0)
}

func TestEdgeFollowsSecondRestore(t *testing.T) {
	for name, c := range map[string]struct {
		listed   bool
		versions int
		change   func(*receive.Config)
	}{
		"at a lower version":     {listed: true},
		"at a higher version":    {listed: true, versions: 50},
		"absent from the backup": {},
		"ephemeral":              {change: ephemeral(time.Hour)},
	} {
		t.Run(name, func(t *testing.T) {
			e := startTraveller(t, firstRestore, c.change)
			second := e.home.sibling(secondRestore, c.listed)
			for range c.versions + 1 {
				second.commit(deployed("bbbbbbbbbb", "d1", allow))
			}
			e.meet(second)
			poll.Until(t, "the edge is registered", func() bool {
				return second.nodes[0].store.View().Get(state.Key{Type: statev1.Type_TYPE_PLACE, ID: "edge-1"}) != nil
			})
			second.reached(0)
			if table := e.table.Load(); table.API("aaaaaaaaaa") != nil || table.API("bbbbbbbbbb") == nil {
				t.Error("the wait has ended, but the edge serves the first restore")
			}
			if second.hasPlaceholder() {
				t.Error("an edge that has moved blocks waits")
			}
		})
	}
}

func TestEdgeOfRestoredClusterMeetsOlderRelease(t *testing.T) {
	e := startTraveller(t, firstRestore, ephemeral(time.Hour))

	// The old cluster tells an unknown ephemeral edge to exit.
	old := e.home.sibling(nil, false)
	e.meet(old)
	e.awaitLog("by a node that names no cluster")
	if err := e.CheckServer(t.Context(), "old", old.nodes[0].conn); err == nil {
		t.Error("the edge would send calls to the old cluster")
	}

	// The edge's own node was rolled back.
	e.home.identity.Store(nil)
	e.meet(e.home)
	e.home.advance(1)
	e.home.reached(0)
}

// An edge that has lost its cache has no version that would keep the old cluster away.
func TestEdgeWithoutCacheRefusesOlderRelease(t *testing.T) {
	dir := t.TempDir()
	e := startTraveller(t, firstRestore, func(c *receive.Config) { c.Dir = dir })
	if err := errors.Join(e.stop(), os.Remove(filepath.Join(dir, "snapshot.cache"))); err != nil {
		t.Fatal(err)
	}
	old := e.home.sibling(nil, true)
	old.advance(1)
	e.meet(old)
	e.edge = old.edge("edge-1", e.configure)
	e.awaitLog("belongs to a cluster without an ID")
	if e.Index() != 0 {
		t.Errorf("the edge has taken version %d from the old cluster", e.Index())
	}
}

func TestEdgeFollowsUpgrades(t *testing.T) {
	dir := t.TempDir()
	e := startTraveller(t, nil, func(c *receive.Config) { c.Dir = dir })
	stored := func(text string) func() bool {
		return func() bool {
			data, _ := os.ReadFile(filepath.Join(dir, "cluster.json"))
			return strings.Contains(string(data), text)
		}
	}
	e.home.identity.Store(originalCluster)
	poll.Until(t, "the edge learns the ID on its open stream", stored(`"original"`))

	e.home.identity.Store(&syncv1.Cluster{Id: "upgraded-again"})
	e.meet(e.home)
	poll.Until(t, "the edge has the new ID", stored(`"id":"upgraded-again"`))
	e.home.advance(1)
	e.home.reached(0)
}

func TestEphemeralEdgeOfAnotherClusterStops(t *testing.T) {
	for name, c := range map[string]struct {
		before, after *syncv1.Cluster
		bound         time.Duration
	}{
		"without identities": {nil, nil, time.Hour},
		"after its lease":    {originalCluster, emptyCluster, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			e := startTraveller(t, c.before, ephemeral(c.bound))
			other := e.home.sibling(c.after, false)
			e.meet(other)
			poll.Until(t, "the edge serves nothing", func() bool { return e.table.Load() == nil })
			if err := e.stop(); !errors.Is(err, syncclient.ErrRemoved) {
				t.Errorf("the edge ended with %v, want ErrRemoved", err)
			}
			poll.Until(t, "the other cluster blocks waits", other.hasPlaceholder)
		})
	}
}

func TestPermanentEdgeOfAnotherClusterBlocksWaits(t *testing.T) {
	for name, c := range map[string]struct {
		before, after *syncv1.Cluster
		listed        bool
		// versions is the number of versions that the other cluster has.
		versions int
		log      string
	}{
		"without identities": {nil, nil, false, 0, "version conflict"},
		"an empty cluster":   {originalCluster, emptyCluster, false, 50, "belongs to cluster empty"},
		"an earlier restore": {secondRestore, firstRestore, true, 50, "belongs to cluster first"},
	} {
		t.Run(name, func(t *testing.T) {
			e := startTraveller(t, c.before, nil)
			version := e.Index()
			other := e.home.sibling(c.after, c.listed)
			other.advance(c.versions)
			e.meet(other)
			e.awaitLog(c.log)
			poll.Until(t, "the other cluster has the placeholder", other.hasPlaceholder)
			if resp := other.wait(0, 200*time.Millisecond); resp.GetReached() {
				t.Errorf("the wait succeeded: %v", resp)
			}
			if e.Index() != version || !e.policyOf("aaaaaaaaaa") {
				t.Error("the edge has dropped its configuration, which a restore could still make valid")
			}
		})
	}
}

func TestRegisteredEdgeAheadOfLeader(t *testing.T) {
	e := startTraveller(t, originalCluster, ephemeral(time.Hour))
	behind := e.home.sibling(originalCluster, true)
	e.meet(behind)
	e.awaitLog("version conflict")

	// The edge was not removed, so it reconnects once the leader has caught up.
	behind.advance(20)
	behind.reached(0)
}

func TestKeysRevealAnEarlierCluster(t *testing.T) {
	keys := newLab(t, 1)
	keys.keyDir = t.TempDir()
	for _, c := range []struct {
		name     string
		identity *syncv1.Cluster
		reached  bool
	}{
		{"the first cluster", originalCluster, true},
		{"an empty cluster", emptyCluster, false},
		{"the first cluster after a restart", originalCluster, true},
		{"the empty cluster after its confirmation and a restart", emptyCluster, true},
		{"a restored cluster after its confirmation", firstRestore, true},
	} {
		timeout := time.Second
		if c.reached {
			timeout = time.Minute
		}
		if resp := keys.sibling(c.identity, false).wait(0, timeout); resp.GetReached() != c.reached {
			t.Errorf("%s: got %v, want reached to be %t", c.name, resp, c.reached)
		}
	}
}
