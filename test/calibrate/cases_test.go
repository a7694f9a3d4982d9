package calibrate

import (
	"fmt"
	"strings"
	"time"
)

// figure is a kind of measurement. Its value is a probe, with a placeholder for the group of requests.
type figure string

const (
	median    figure = "latency: %s p50"
	slowest   figure = "latency: %s max"
	errorRate figure = "errors: %s"
	recovery  figure = "recovery: %s"
	staleness figure = "staleness: %s max"
)

const (
	faultTime   = 4 * time.Second
	timeAfter   = 2 * time.Second
	slowNetwork = "links nodes nodes delay 50ms"
)

type calibration struct {
	name string
	// background, if set, is a fault that lasts for the whole run.
	background, fault string
	figure            figure
	group             string
	request           func(*Client) error
	// low and high limit the value that follows from the fault and the cluster's design.
	low, high float64
}

var calibrations = []calibration{
	// TLS 1.2 takes two round trips, and the request a third.
	{"edge-delay", "", "links clients edges delay 50ms", median, "edges", (*Client).Call, 300, 300},
	{"edge-cut", "", "links clients edges cut", errorRate, "edges", (*Client).Call, 100, 100},
	// A write waits for the entry in flight and for its own entry, and a follower must first forward it.
	{"node-delay", "", slowNetwork, median, "writes", (*Client).Write, 100, 300},
	{"leader-disk", "", "disk leader slow 200ms", median, "writes", (*Client).Write, 200, 400},
	// The followers store an entry only after the leader.
	{"all-disks", "", "disk nodes slow 200ms", median, "writes", (*Client).Write, 400, 800},
	// The leader yields after 1.8 s, but gets requests until the health checks of the cluster's address have noticed that.
	{"hung-disk", "", "disk leader hang", recovery, "writes", (*Client).Write, 1800, 4000},
	{"failover", slowNetwork, "process leader kill", recovery, "writes", (*Client).Write, 650, 850},
	{"leader-pause", "", "process leader pause", recovery, "writes", (*Client).Write, 1000, 3000},
	{"edge-kill", "", "process edge1 kill", errorRate, "edges", (*Client).Call, 0, 0},
	{"edges-pause", "", "process edges pause", slowest, "edges", (*Client).Call, 4000, 4000},
	{"backend-slow", "", "backend BACKEND slow 200ms", median, "own", (*Client).Call, 200, 200},
	{"backend-refuse", "", "backend BACKEND refuse", errorRate, "own", (*Client).Call, 100, 100},
	{"dns-delay", "", "links clients dns delay 50ms", median, "dns", (*Client).Resolve, 100, 100},
	{"dns-kill", "", "process dns1 kill", errorRate, "dns", (*Client).Resolve, 100, 100},
	{"ns-servfail", "", "dns ns1 servfail", errorRate, "ns1", (*Client).AskNameServer, 100, 100},
	{"ns-lag", "", "dns ns1 lag 2s", staleness, "ns1", (*Client).PublishName, 2000, 2000},
}

func (c calibration) canBeSimulated() bool { return c.group != "own" }

func (c calibration) probe() string { return fmt.Sprintf(string(c.figure), c.group) }

func (c calibration) experiment(backend string) string {
	text := "title: calibration\nmethod:\n"
	if c.background != "" {
		text += fmt.Sprintf("- {type: action, name: background, provider: {type: postern, fault: %q}}\n", c.background)
	}
	text += fmt.Sprintf("- {type: action, name: fault, pauses: {before: 1, after: %g}, provider: {type: postern, fault: %q, for: %v}}\n",
		(faultTime + timeAfter).Seconds(), strings.ReplaceAll(c.fault, "BACKEND", backend), faultTime)
	probe := c.probe()
	if c.figure != recovery {
		probe += ", period: during"
	}
	return text + fmt.Sprintf("- {type: probe, name: figure, tolerance: [0, 60000], provider: {type: postern, %s}}\n", probe)
}

// clientFigure computes the figure from the client's requests.
func (c calibration) clientFigure(all Samples, began time.Time) float64 {
	during := all.SentBetween(began, began.Add(faultTime))
	switch c.figure {
	case median:
		return during.Latency(0.5)
	case errorRate:
		return during.ErrorPercent()
	case recovery:
		return all.SentBetween(began, began.Add(faultTime+timeAfter)).RecoverySince(began)
	}
	return during.Latency(1)
}

// oneSample returns how much one request more or less can change the figure.
func (c calibration) oneSample() float64 {
	switch c.figure {
	case median:
		return 0
	case errorRate:
		return 100 * Interval.Seconds() / faultTime.Seconds()
	}
	return float64(Interval.Milliseconds())
}

func (c calibration) format(value float64) string {
	if c.figure == errorRate {
		return fmt.Sprintf("%.1f%%", value)
	}
	return fmt.Sprintf("%.0f ms", value)
}

func (c calibration) injected() string {
	if c.low == c.high {
		return c.format(c.low)
	}
	return fmt.Sprintf("%.0f to %s", c.low, c.format(c.high))
}
