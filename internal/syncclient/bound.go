package syncclient

import "time"

// The cluster's leader assumes that a silent place denies all requests once its
// staleness bound has passed. It uses the bound that the place registered last.
// So a place that restarts with a longer bound, or none, must not serve its
// cached data before the cluster knows the new bound. The data folder therefore
// stores the shortest bound that may be registered.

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

// outgrown reports whether the cluster may assume a shorter bound than this process has.
func (c *Client) outgrown() bool {
	return c.promised > 0 && (c.bound() == 0 || c.bound() > c.promised)
}

// promise stores this process's bound, if it is shorter than the stored one, before the bound is
// registered.
func (c *Client) promise() error {
	if bound := c.bound(); bound > 0 && (c.promised == 0 || bound < c.promised) {
		return c.setPromised(bound)
	}
	return nil
}

// registered records that the cluster uses the bound of this process now. A
// server sends nothing but refusals before the registration is complete.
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
