package calibrate

import (
	"fmt"
)

// These are the lab's names for groups of requests.
const (
	apiCalls   = "edges"
	ownCalls   = "own"
	writes     = "writes"
	queries    = "dns"
	nameServer = "ns1"
)

// figureKind is a probe, with a placeholder for the group of requests.
type figureKind string

const (
	median    figureKind = "latency: %s p50"
	slowest   figureKind = "latency: %s max"
	errorRate figureKind = "errors: %s"
	recovery  figureKind = "recovery: %s"
	staleness figureKind = "staleness: %s max"
)

// figure names a measurement. Its value is infinite for the latency of failed requests.
type figure struct {
	group string
	kind  figureKind
}

func (f figure) String() string { return fmt.Sprintf(string(f.kind), f.group) }
