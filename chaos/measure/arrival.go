package measure

import "time"

// Arrival says when a client first got a new name, on the DNS clock.
type Arrival struct {
	Delay time.Duration
	// Uncertainty is how far the true delay may differ. A fast DNS clock magnifies every stall of the machine.
	Uncertainty time.Duration
}
