package syncclient

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
)

// A client whose disk fails continues to serve, because taking it out of service would turn a full disk
// into an outage. After a restart, however, it would have nothing to serve until it reaches the control
// plane. So it reports that it is degraded, on the stream, in its log and in its owner's metrics, and
// rebuilds the cache once the disk works again. The client does not hold the resources in memory, so it
// requests all of them again.

const (
	// mendMost limits the delay between attempts to rebuild the cache. The delay starts at Config.Mend and
	// doubles, since each attempt may transfer a full snapshot.
	mendMost = 5 * time.Minute
	// probeSize is the size of a test write, in bytes, that must succeed before the client requests all
	// resources to rebuild its cache.
	probeSize = 64 << 10
)

// mending tracks the attempts to rebuild the disk cache after a disk failure. The zero value means that the
// cache is intact.
type mending struct {
	// at is the time of the next attempt.
	at    time.Time
	pause time.Duration
	// ask is true if the next stream must request all resources in its Hello message.
	ask bool
}

// Degraded describes what is not working although the process is serving: a cache that can't be written,
// and whatever Config.Degraded reports. It is empty if the client is healthy.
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

// lostCache marks the client as degraded because the disk cache could not be written, and schedules the
// next attempt to rebuild the cache, with exponential backoff.
func (c *Client) lostCache(err error) {
	reason := fmt.Sprintf("can't write its cache, so it would serve nothing after a restart without control plane: %v", err)
	c.degraded.Store(&reason)
	c.mending.pause = min(max(2*c.mending.pause, c.cfg.Mend), mendMost)
	c.mending.at, c.mending.ask = c.cfg.Sched.Now().Add(c.mending.pause), false
}

// mended is called after the disk cache has been written successfully. It clears the degraded state and
// stops the attempts to rebuild the cache.
func (c *Client) mended() {
	if c.degraded.Swap(nil) != nil {
		c.cfg.Logger.Info("the cache is written again", "version", c.set.index)
	}
	c.mending = mending{}
}

// mends reports whether the stream should be reopened now to request all resources and rebuild a lost disk
// cache. That is the case once the retry delay has passed and a test write to the disk succeeds.
func (c *Client) mends() bool {
	if c.mending.at.IsZero() || c.mending.ask || c.cfg.Sched.Now().Before(c.mending.at) {
		// The cache is not lost, the resources were already requested and may still be arriving, or it is
		// too early.
		return false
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
