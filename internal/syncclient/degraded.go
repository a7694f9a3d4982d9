package syncclient

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/clock"
	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/file/stall"
	"github.com/posternhq/postern/internal/sched"
)

// A client whose disk fails or hangs continues to serve, because taking it out of service would turn a full disk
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
	// maxProbeTime is how long the test write may take. A slower disk would soon lose the cache again.
	maxProbeTime = stall.Patience / 2
)

// mending tracks the attempts to rebuild the disk cache after a disk failure. The zero value means that the
// cache is intact.
type mending struct {
	// at is the time of the next attempt.
	at    time.Time
	pause time.Duration
	// ask is true if the next stream must request all resources in its Hello message.
	ask bool
	// probe is the current test write, or nil.
	probe *diskProbe
}

// diskProbe is a test write. It runs in the background, so that a slow disk delays no update.
type diskProbe struct {
	// done is closed once passed is set.
	done   chan struct{}
	passed bool
}

// Degraded describes what is not working although the process is serving: a cache that can't be written,
// a wrong clock, and whatever Config.Degraded reports. It is empty if the client is healthy.
func (c *Client) Degraded() string {
	var reasons []string
	if c.isCacheOutdated() {
		reasons = append(reasons, "applies changes from memory, but "+errCacheOutdated.Error())
	} else if reason := c.degraded.Load(); reason != nil {
		reasons = append(reasons, *reason)
	}
	if offset := time.Duration(c.clockOffset.Load()); offset.Abs() > clock.MaxOffset {
		reasons = append(reasons, "its clock is "+clock.DescribeOffset(offset)+" the nodes' time; synchronize both by NTP")
	}
	if c.cfg.Degraded != nil {
		if reason := c.cfg.Degraded(); reason != "" {
			reasons = append(reasons, reason)
		}
	}
	return strings.Join(reasons, "; ")
}

// compareClock compares the wall clock with a reading of the nodes' time that is at most maxAge old.
func (c *Client) compareClock(unixNano int64, maxAge time.Duration) {
	var offset time.Duration
	if unixNano != 0 {
		offset = clock.Now().Sub(time.Unix(0, unixNano))
	}
	if offset > 0 {
		offset = max(offset-maxAge, 0)
	}
	c.clockOffset.Store(int64(offset))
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
	c.awaitProbe()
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
	if c.isCacheOutdated() {
		return false
	}
	if c.mending.probe == nil {
		c.mending.probe = c.startProbe()
	}
	select {
	case <-c.mending.probe.done:
		c.mending.ask = c.mending.probe.passed
		c.mending.probe = nil
		// A test write is cheap, so its failure does not lengthen the delay.
		c.mending.at = c.cfg.Sched.Now().Add(c.cfg.Mend)
	default:
	}
	return c.mending.ask
}

func (c *Client) startProbe() *diskProbe {
	probe := &diskProbe{done: make(chan struct{})}
	on := c.cfg.Sched
	on.Go(func() {
		defer close(probe.done)
		path := filepath.Join(c.cfg.Dir, cacheFile+".probe")
		began := on.Now()
		err := durable.WriteFile(c.cacheFiles(), path, make([]byte, probeSize))
		probe.passed = err == nil && on.Now().Sub(began) <= maxProbeTime
		_ = c.cfg.Files.Remove(path)
	})
	return probe
}

// awaitProbe waits until no test write is running. The guard of the disk limits that time.
func (c *Client) awaitProbe() {
	if probe := c.mending.probe; probe != nil {
		c.cfg.Sched.Wait(context.Background(), sched.Forever, probe.done)
	}
}
