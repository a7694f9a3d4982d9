package syncclient

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/delivery"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func TestNewRefuses(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"no Dial":               func(c *Config) { c.Dial = nil },
		"no Verify":             func(c *Config) { c.Verify = nil },
		"no Install":            func(c *Config) { c.Install = nil },
		"no server":             func(c *Config) { c.Servers = nil },
		"half an instance":      func(c *Config) { _ = os.WriteFile(filepath.Join(c.Dir, instanceFile), []byte("abcd"), 0o600) },
		"an unreadable removal": func(c *Config) { _ = os.Mkdir(filepath.Join(c.Dir, removedFile), 0o700) },
	} {
		converse(t, func(d *dialogue) {
			change(&d.cfg)
			if _, err := New(d.cfg); err == nil {
				t.Errorf("%s: got no error", name)
			}
		})
	}
}

func TestClientWithoutADirectoryTouchesNoFile(t *testing.T) {
	t.Chdir(t.TempDir())
	names := []string{boundFile, cacheFile, clusterFile, serversFile}
	for _, name := range names {
		if err := os.WriteFile(name, []byte("mine"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	converse(t, func(d *dialogue) {
		d.cfg.Dir = ""
		d.cfg.Places[0].MaxStaleness = time.Minute
		d.start()
		d.say(offer(original), `current{nodes:"n2" edges:2}`, "query{certificates{}}", offer(restoredFirst))
		d.say(offer(restoredFirst), "refused{removed:true}")
		d.expect("ended: the place was removed", "no level=WARN")
	})
	files, _ := filepath.Glob("*")
	for _, name := range append(files, names...) {
		if content, _ := os.ReadFile(name); string(content) != "mine" {
			t.Errorf("%s contains %q", name, content)
		}
	}
}

func TestLeaseEndsAtTheShortestBound(t *testing.T) {
	converse(t, func(d *dialogue) {
		d.cfg.Places = []Place{{ID: "a", MaxStaleness: time.Hour}, {ID: "b", MaxStaleness: time.Second}, {ID: "c"}}
		d.start()
		d.publish(5)
		d.say("current{index:5 echo:NOW}")
		d.expect()
		d.wait(199 * time.Millisecond)
		d.expect("no ack")
		d.wait(time.Millisecond)
		d.expect("ack")
		d.wait(800 * time.Millisecond)
		if d.client.Stale() || d.client.LeaseStart() != 5 {
			t.Errorf("at the bound, Stale() = %t and LeaseStart() = %d", d.client.Stale(), d.client.LeaseStart())
		}
		if d.wait(time.Millisecond); !d.client.Stale() {
			t.Error("the lease outlasts the bound")
		}
	})
}

// The cluster may rely on a bound as soon as it was sent, and until a node has accepted another.
func TestCacheIsWithheldWhileAShorterBoundMayBeOnRecord(t *testing.T) {
	for _, first := range []time.Duration{0, time.Hour} {
		converse(t, func(d *dialogue) {
			d.cfg.Places[0].MaxStaleness = first
			d.join(original)
			for _, bound := range []time.Duration{time.Second, first, first} {
				d.say(offer(original), "refused{}")
				d.stop()
				d.cfg.Places[0].MaxStaleness = bound
				d.start()
			}
			d.expect("no install", "cache not used")
		})
	}
}

func TestRestartedClientServesOnceItHasCaughtUp(t *testing.T) {
	for health, afterSnapshot := range map[string]string{"status:SERVING": "no serving", "status:NOT_SERVING": "serving"} {
		converse(t, func(d *dialogue) {
			d.respond("n1 Check", health)
			d.respond("n1 GetCluster", original+" index:200")
			d.start()
			d.expect("serving")
			d.join(original)
			d.say(offer(original))
			d.expect("no serving")
			d.publish(200)
			d.expect(afterSnapshot, "is catching up")
			d.say("current{index:200 echo:NOW}")
			d.expect("index:200", "no is catching up")
		})
	}
}

// An Ack promises that every resource is in effect, so a place with rejections acknowledges no later version.
func TestManualAcknowledgments(t *testing.T) {
	converse(t, func(d *dialogue) {
		d.cfg.ManualAck = true
		d.cfg.Places = nil
		d.start()
		d.publish(9)
		d.expect("no versions")
		for _, step := range []struct {
			index, whole uint64
			rejected     string
			want         []string
		}{
			{5, 0, "", []string{`versions:{place:"ns1" index:5}`, "no nack"}},
			{4, 0, "", []string{"no ack"}},
			{5, 5, "x", []string{"no versions", `resource:"x" since:6`}},
			{5, 5, "x", []string{"no ack"}},
			{6, 5, "x", []string{"no versions", "nack"}},
			{6, 5, "y", []string{`resource:"y"`}},
			{6, 0, "", []string{`versions:{place:"ns1" index:6}`}},
		} {
			shown := PlaceVersion{Place: "ns1", Index: step.index, Whole: step.whole}
			if step.rejected != "" {
				shown.Rejections = []delivery.Rejection{{Resource: step.rejected}}
			}
			d.client.Ack([]PlaceVersion{shown})
			d.expect(step.want...)
		}
		d.client.SetPlaces([]Place{{ID: "ns1"}, {ID: "ns2"}})
		d.expect(`id:"ns2"`, `versions:{place:"ns1" index:6}`)
	})
}

func TestWaitsLearnOfPendingEffectsBeforeTheNextHeartbeat(t *testing.T) {
	converse(t, func(d *dialogue) {
		end := time.Now().Add(4 * pendingPoll)
		d.cfg.Pending = func() []delivery.Pending {
			if time.Now().Before(end) {
				return []delivery.Pending{{Resource: "listener"}}
			}
			return nil
		}
		d.start()
		d.publish(1)
		d.expect(`pending:{resource:"listener"}`)
		d.wait(3 * pendingPoll)
		d.expect("no ack")
		d.wait(pendingPoll)
		d.expect("ack", "no pending")
		d.wait(time.Second)
		d.expect("ack", "no versions")
	})
}

func TestReconnection(t *testing.T) {
	converse(t, func(d *dialogue) {
		d.respond("n1 Subscribe", errDown)
		d.start()
		d.expect("the node is down")
		d.wait(4 * time.Second)
		d.expect("no the node is down")
		if server := d.client.Server(); server != "" {
			t.Errorf("without a stream, the server is %q", server)
		}
		d.respond("n1 Subscribe", nil)
		d.wait(unreachedBackoff)
		d.expect("n1 hello")

		// Refusals make the client patient, and only a stream that has worked for a while makes it eager again.
		for range 10 {
			d.say("refused{}")
			d.wait(time.Minute)
		}
		d.expect()
		for _, step := range [][2]string{{"query{}", "no hello"}, {"current{}", "n1 hello"}} {
			d.wait(time.Minute)
			d.say(step[0])
			d.expect()
			d.stream.end()
			d.wait(time.Second)
			d.expect(step[1], "EOF")
		}
	})
}

func TestHeartbeatsReportProblems(t *testing.T) {
	for _, tt := range []struct {
		nodesAhead, delay time.Duration
		problem, want     string
	}{
		{0, time.Minute, "", "no degraded"},
		{time.Minute, 0, "", "synchronize both by NTP"},
		{-time.Minute, 0, "", "synchronize both by NTP"},
		{0, 0, "no port", `degraded:"no port"`},
	} {
		converse(t, func(d *dialogue) {
			d.cfg.Degraded = func() string { return tt.problem }
			d.start()
			lease := fmt.Sprintf("current{echo:%d clock_unix_nano:%d}", d.cfg.Clock(), time.Now().Add(tt.nodesAhead).UnixNano())
			d.wait(tt.delay)
			d.say(lease)
			d.wait(time.Second)
			d.expect(tt.want)
		})
	}
}

func TestKindsOfQueries(t *testing.T) {
	converse(t, func(d *dialogue) {
		d.cfg.Certificates = func() []*syncv1.Certificate { return []*syncv1.Certificate{{Kind: "ca"}} }
		d.cfg.Answer = func(*syncv1.Query) *syncv1.Answer {
			return &syncv1.Answer{Faults: []string{strings.Repeat("x", maxAnswer)}}
		}
		d.start()
		d.say("query{id:1 certificates{}}", "query{id:2 logs{}}")
		d.expect(`kind:"ca"`, "no id:2", "answer is too large")
	})
}

// oneReport is a Usage with at most one report.
type oneReport struct {
	due  atomic.Pointer[edgev1.Usage]
	wake func()
}

func (*oneReport) Share(int) error                  { return nil }
func (u *oneReport) Report(time.Time) *edgev1.Usage { return u.due.Load() }
func (u *oneReport) Recorded(string, uint64)        { u.due.Store(nil) }
func (u *oneReport) Wake(wake func())               { u.wake = wake }

func TestUsageIsReportedOnceToNodesThatAcceptIt(t *testing.T) {
	converse(t, func(d *dialogue) {
		var usage oneReport
		usage.due.Store(&edgev1.Usage{})
		d.cfg.Usage = &usage
		d.start()
		for _, step := range [][2]string{{"current{}", "no usage"}, {"current{edges:2}", "usage"}, {"recorded{}", "no usage"}} {
			d.say(step[0])
			d.expect(step[1])
			d.wait(time.Second)
			d.expect("no usage")
		}
		if usage.due.Swap(&edgev1.Usage{}) != nil {
			t.Error("the first report is still due")
		}
		usage.wake()
		d.expect("usage")
	})
}

// A disk that fails and recovers must never leave the versions of one cluster under the identity of another.
func TestRestoreWhileTheDiskFails(t *testing.T) {
	converse(t, func(d *dialogue) {
		var isBroken atomic.Bool
		d.cfg.Files = brokenFiles{rename: func() error { return nil }, remove: func() error {
			if isBroken.Load() {
				return os.ErrPermission
			}
			return nil
		}}
		d.join(original)
		isBroken.Store(true)
		d.say(offer(restoredFirst))
		d.wait(2 * time.Second)
		d.expect("level=ERROR", "can't store the cluster's identity", `degraded:"applies changes from memory`)
		d.say(offer(restoredFirst))
		d.publish(120)
		d.wait(time.Second)
		d.expect("install 120", "no can't store", "no another cluster")
		isBroken.Store(false)
		d.wait(time.Minute)
		d.say("current{}", "current{}", offer(restoredFirst))
		d.expect("hello")
		d.wait(time.Minute)
		d.say("current{}", "current{}")
		d.publish(121)
		d.expect("the cache is written again", "no hello")
		d.say("current{}", "current{}")
		d.expect("no hello")
		d.start()
		d.expect("install 121", `id:"c"`)
	})
}
