package syncclient

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/fault"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/poll"
)

// A client that cannot write its cache keeps serving, tells the server why it is degraded, and rewrites the
// whole cache once the disk allows it.
func TestLostCacheIsWrittenAnew(t *testing.T) {
	t.Run("obstacle", func(t *testing.T) {
		dir := t.TempDir()
		// Put a directory where the file has to be created.
		obstacle := filepath.Join(dir, cacheFile+".new", "x")
		if err := os.MkdirAll(obstacle, 0o700); err != nil {
			t.Fatal(err)
		}
		// The client keeps trying, so the obstacle must vanish in one step.
		away := filepath.Join(t.TempDir(), "obstacle")
		testLostCache(t, dir, nil, func() error { return os.Rename(filepath.Dir(obstacle), away) })
	})
	t.Run("full disk", func(t *testing.T) {
		full, err := fault.Parse("disk edge1 full")
		if err != nil {
			t.Fatal(err)
		}
		set := fault.NewSet("edge1")
		set.Put(fault.Leased{ID: "1", Fault: full}) // for fault.Lease
		testLostCache(t, t.TempDir(), set, func() error { set.Put(); return nil })
	})
}

func testLostCache(t *testing.T, dir string, faults *fault.Set, mend func() error) {
	o := newOrigin()
	o.change(map[string]string{"a": "1"})
	full := o.full()
	told := make(chan string, 1000)
	server := serve(t, func(hello *syncv1.Hello, s syncv1.EdgeSync_SubscribeServer) error {
		if len(hello.GetHashes()) == 0 {
			// A large snapshot comes in many messages, and others can precede it.
			_ = s.Send(&syncv1.SubscribeResponse{Message: &syncv1.SubscribeResponse_Current{Current: &syncv1.Current{Index: 1}}})
			_ = s.Send(snapshotOf(full))
		}
		for {
			req, err := s.Recv()
			if err != nil {
				return err
			}
			select {
			case told <- req.GetAck().GetDegraded():
			default:
			}
			// Messages from the server make the client check its cache.
			_ = s.Send(&syncv1.SubscribeResponse{Message: &syncv1.SubscribeResponse_Current{Current: &syncv1.Current{Index: 1}}})
		}
	})
	c, updates, _ := follow(t, func(c *Config) { c.Dir, c.Faults, c.Seal, c.Mend = dir, faults, testSeal{"k1"}, 10*time.Millisecond }, server)
	if u := <-updates; u.Index != 1 || !u.Full {
		t.Fatalf("update = %+v, want a full update at index 1", u)
	}
	poll.Until(t, "the server knows", func() bool { return strings.Contains(<-told, "can't write its cache") })
	if err := mend(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the cache is there", func() bool { return c.Degraded() == "" })
	poll.Until(t, "the server knows", func() bool { return <-told == "" })
	if _, m := restart(t, dir, nil); m.set["a"] != "1" {
		t.Errorf("after a restart: %v", m.set)
	}
}
