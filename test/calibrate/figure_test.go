package calibrate

import (
	"fmt"
	"math"
	"time"
)

const (
	timeBefore = time.Second
	faultTime  = 4 * time.Second
	timeAfter  = 3 * time.Second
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

// figure names a measurement. Its value is infinite for the latency of failed requests, and for a recovery that did not happen.
type figure struct {
	group string
	kind  figureKind
}

func (f figure) String() string { return fmt.Sprintf(string(f.kind), f.group) }

// request returns the request of the client from which the figure is computed.
func (f figure) request(c *Client) func() error {
	if f.kind == staleness {
		return c.PublishName
	}
	operations := map[string]func() error{
		apiCalls: c.Call, ownCalls: c.Call, writes: c.Write, queries: c.Resolve, nameServer: c.AskNameServer,
	}
	return operations[f.group]
}

// valueOf computes the figure from the client's requests.
func (f figure) valueOf(all Samples, began time.Time) float64 {
	during := all.SentBetween(began, began.Add(faultTime))
	switch f.kind {
	case median:
		return during.Latency(0.5)
	case errorRate:
		return during.ErrorPercent()
	case recovery:
		return all.SentBetween(began.Add(-timeBefore), began.Add(faultTime+timeAfter)).RecoverySince(began, slowLatency(all, began))
	}
	return during.Latency(1)
}

// slowLatency returns the milliseconds above which a request is slower than the requests before a fault.
func slowLatency(all Samples, began time.Time) float64 {
	usual := all.SentBetween(began.Add(-timeBefore), began.Add(-timeBefore/2)).Latency(1)
	return usual*1.25 + 100
}

// resolution returns how much one request more or less can change the figure. For a median, it is what the machine itself adds.
func (f figure) resolution() float64 {
	switch f.kind {
	case median:
		return 20
	case errorRate:
		return 100 * Interval.Seconds() / faultTime.Seconds()
	}
	return float64(Interval.Milliseconds())
}

// agrees reports whether a value is within a share of the truth, or within the figure's resolution.
func (f figure) agrees(value, truth, share float64) bool {
	return value == truth || !math.IsInf(truth, 0) && math.Abs(value-truth) <= max(share*truth, f.resolution())
}

func (f figure) format(value float64) string {
	switch {
	case f.kind == errorRate:
		return fmt.Sprintf("%.1f%%", value)
	case math.IsInf(value, 0):
		return "failed"
	}
	return fmt.Sprintf("%.1f ms", value)
}
