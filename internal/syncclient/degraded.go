package syncclient

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
)

// A client whose disk fails continues to serve: taking it out of service would
// turn a full disk into an outage. But after a restart it would have nothing to
// serve until it reaches the control plane. So it says that it is degraded, on the
// stream, in its log and in its owner's metrics, and writes the cache anew once the
// disk allows it. The client does not hold the resources, so it asks for all of them.

const (
	// mendMost bounds the pause between attempts to write a new cache. It doubles
	// from Config.Mend on, since each attempt may transfer a full snapshot.
	mendMost = 5 * time.Minute
	// probeSize is how much must fit on the disk before all resources are requested.
	probeSize = 64 << 10
)

// mending is the state of a lost cache. The zero value means that none was lost.
type mending struct {
	at    time.Time // of the next attempt
	pause time.Duration
	ask   bool // the next Hello asks for all resources
}

// Degraded says what keeps the client from doing all that it should, although it
// serves. It is empty if nothing does.
func (c *Client) Degraded() string {
	var reasons []string
	if reason := c.degraded.Load(); reason != nil {
		reasons = append(reasons, *reason)
	}
	if c.cfg.Degraded != nil {
		if reason := c.cfg.Degraded(); reason != "" {
			reasons = append(reasons, reason)
		}
	}
	return strings.Join(reasons, "; ")
}

// lostCache records that there is no cache any more.
func (c *Client) lostCache(err error) {
	reason := fmt.Sprintf("can't write its cache, so it would serve nothing after a restart without control plane: %v", err)
	c.degraded.Store(&reason)
	c.mending.pause = min(max(2*c.mending.pause, c.cfg.Mend), mendMost)
	c.mending.at, c.mending.ask = c.cfg.Sched.Now().Add(c.mending.pause), false
}

// mended records that the cache is complete.
func (c *Client) mended() {
	if c.degraded.Swap(nil) != nil {
		c.cfg.Logger.Info("the cache is written again", "version", c.set.index)
	}
	c.mending = mending{}
}

// mends reports whether to reopen the stream in order to get all resources for a
// new cache.
func (c *Client) mends() bool {
	if c.mending.at.IsZero() || c.mending.ask || c.cfg.Sched.Now().Before(c.mending.at) {
		return false // not lost, already asked for, which can take many messages, or too early
	}
	probe := filepath.Join(c.cfg.Dir, cacheFile+".probe")
	err := c.cfg.Faults.Disk(fault.Write).Err
	if err == nil {
		err = durable.WriteFile(c.cfg.Files, probe, make([]byte, probeSize))
		_ = c.cfg.Files.Remove(probe)
	}
	if err != nil {
		c.lostCache(err)
		return false
	}
	c.mending.ask = true
	return true
}
