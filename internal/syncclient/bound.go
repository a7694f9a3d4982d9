package syncclient

import "time"

// This file persists an edge's staleness bound (MaxStaleness), the time after which an edge without contact
// to the control plane denies all requests. The leader relies on the bound that the edge registered last.
// An edge that restarts with a longer bound, or none, must therefore not serve its cached data until it has
// registered again. To detect that case, the data directory stores the shortest bound that the cluster may
// have on record.

// bound returns the shortest MaxStaleness among the servers in this process, or 0 if none of them has a
// limit.
func (c *Client) bound() time.Duration {
	var shortest time.Duration
	for _, p := range c.cfg.Places {
		if p.MaxStaleness > 0 && (shortest == 0 || p.MaxStaleness < shortest) {
			shortest = p.MaxStaleness
		}
	}
	return shortest
}

// outgrown reports whether this process's MaxStaleness is longer than the one that the cluster may still
// have on record from an earlier run. If so, the cached snapshot must not be served.
func (c *Client) outgrown() bool {
	return c.promised > 0 && (c.bound() == 0 || c.bound() > c.promised)
}

// promise saves this process's MaxStaleness to disk, if it is shorter than the saved value. It is called
// before the value is sent to the cluster, so that the saved value is never longer than the one that the
// cluster relies on.
func (c *Client) promise() error {
	if bound := c.bound(); bound > 0 && (c.promised == 0 || bound < c.promised) {
		return c.setPromised(bound)
	}
	return nil
}

// registered saves this process's MaxStaleness to disk as the value that the cluster now has on record. It
// is called for every message from a server other than a refusal or an offer, since any such message proves that the
// registration is complete.
func (c *Client) registered() {
	if c.promised == c.bound() {
		return
	}
	if err := c.setPromised(c.bound()); err != nil {
		// The shorter bound that was saved earlier remains in force, which is safe.
		c.cfg.Logger.Warn("can't save the staleness bound", "error", err)
	}
}

func (c *Client) setPromised(bound time.Duration) error {
	if err := writeBound(c.cfg.Files, c.cfg.Dir, bound); err != nil {
		return err
	}
	c.promised = bound
	return nil
}

// Stale reports whether the process has a staleness bound and has exceeded it, so that it must not serve.
func (c *Client) Stale() bool {
	bound := c.bound()
	return bound > 0 && c.Freshness() > bound
}

// LeaseStart returns the version with which the process last stopped being Stale. Waits up to that version may have
// ended without this process, so it must serve nothing older. Call Stale first.
func (c *Client) LeaseStart() uint64 { return c.leaseStart.Load() }
