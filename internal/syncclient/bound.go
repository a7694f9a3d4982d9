package syncclient

import "time"

// The cluster's leader assumes that an unreachable edge denies all requests once its staleness bound
// (MaxStaleness) has passed. It uses the bound that the edge registered last. So an edge that restarts with
// a longer bound, or none, must not serve its cached data before the cluster knows the new bound. The data
// directory therefore stores the shortest bound that the cluster may have on record.

// bound returns the shortest staleness bound of the places, 0 for none.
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
// is called for every message from a server other than a refusal, since any such message proves that the
// registration is complete.
func (c *Client) registered() {
	if c.promised == c.bound() {
		return
	}
	if err := c.setPromised(c.bound()); err != nil {
		c.cfg.Logger.Warn("can't save the staleness bound", "error", err) // the shorter bound remains in force
	}
}

func (c *Client) setPromised(bound time.Duration) error {
	if err := writeBound(c.cfg.Files, c.cfg.Dir, bound); err != nil {
		return err
	}
	c.promised = bound
	return nil
}
