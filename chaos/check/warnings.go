package check

import (
	"fmt"
	"strconv"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// Measure is a metric of the machine's load. Above the threshold Much, elections and slow responses may be
// caused by overload.
type Measure struct {
	Key, Label, Unit string
	Much             float64
}

// Measures lists the metrics that a history records.
var Measures = []Measure{
	{history.Busy, "processors busy", " %", 90},
	{history.Load, "waiting for a processor", " for each", Starved},
	{history.Sync, "fsync", " ms", 50},
}

// overloadPercent is the percentage of samples above a threshold at which the machine counts as overloaded.
const overloadPercent = 10

// warningCollector collects the circumstances that weaken the conclusions of a run.
type warningCollector struct {
	samples, overThreshold map[string]int
	foreignWrites          int
	// flips contains the faults that flip bits on a disk.
	flips            []string
	largestClockJump time.Duration
	// edgesOnly is true if the final wait skipped the DNS servers.
	edgesOnly  bool
	withoutDNS bool
	// unserved contains the Unserved lines.
	unserved []history.Line
}

func (w *warningCollector) add(l history.Line) {
	switch l.Kind {
	case history.Machine:
		value, err := strconv.ParseFloat(l.Value, 64)
		if err != nil {
			return
		}
		if l.Key == history.Clock {
			if jump := time.Duration(value * float64(time.Millisecond)); jump.Abs() > w.largestClockJump.Abs() {
				w.largestClockJump = jump
			}
			return
		}
		w.samples[l.Key]++
		for _, m := range Measures {
			if m.Key == l.Key && value > m.Much {
				w.overThreshold[l.Key]++
			}
		}
	case history.Fault:
		if f, err := fault.Parse(l.Value); err == nil && f.Has(fault.Persists) {
			w.flips = append(w.flips, l.Value)
		}
	case history.Unserved:
		w.unserved = append(w.unserved, l)
	case history.WithoutDNS:
		w.withoutDNS = true
	case history.Others:
		w.foreignWrites++
	case history.Wait:
		w.edgesOnly = w.edgesOnly || l.Client == history.Settle && l.Target == history.Edges
	}
}

// Warnings returns one message for each circumstance that weakens the run's conclusions: an overloaded
// machine, a clock jump, other users of the cluster, faults that hit nothing or that cause
// permanent damage, endpoints in availability zones without an edge, and slow DNS.
func (c *Checkers) Warnings() (out []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := &c.warnings
	for _, m := range Measures {
		if share := 100 * w.overThreshold[m.Key] / max(w.samples[m.Key], 1); share >= overloadPercent {
			out = append(out, fmt.Sprintf("This machine was too busy in %d %% of the samples (%s: above %g%s). "+
				"This may have caused elections and slow responses.", share, m.Label, m.Much, m.Unit))
			// One warning is enough, because the other measures have the same cause.
			break
		}
	}
	if w.largestClockJump != 0 {
		out = append(out, fmt.Sprintf("This machine's clock jumped by %v. "+
			"Times in logs, certificates and DNS changes from that moment are unreliable.", w.largestClockJump.Round(100*time.Millisecond)))
	}
	if w.foreignWrites > 0 {
		out = append(out, fmt.Sprintf("The cluster had other users: the load did not make %d of the writes. "+
			"Those writes may explain the clients' observations.", w.foreignWrites))
	}
	for _, text := range c.faults.effective.missed {
		out = append(out, fmt.Sprintf("The fault %q hit nothing, so it exercises no guarantee.", text))
	}
	for _, text := range w.flips {
		out = append(out, fmt.Sprintf("The fault %q corrupts data permanently. "+
			"The node keeps running from memory, but will refuse to restart.", text))
	}
	for _, l := range w.unserved {
		out = append(out, fmt.Sprintf(
			"The endpoint %s has an address in the availability zone %s, which has no edge, so connections to that address are refused. "+
				"To add an edge, run: postern cluster add edge --azs %[2]s", l.Key, l.Value))
	}
	if len(c.faults.certain.lapsed) > 0 {
		out = append(out, "A fault may have been interrupted, because it was not renewed in time. "+
			"The run does not blame the cluster if that fault had no effect.")
	}
	if c.progress.unobserved {
		out = append(out, "No write succeeded for a long time although a majority of the nodes was healthy, "+
			"but the load sent too few writes to judge guarantee 16. Repeat the run with a higher --rate.")
	}
	if w.withoutDNS {
		out = append(out, "The load's API calls bypassed DNS, because their endpoint had no private DNS yet. "+
			"To include DNS, choose a faster DNS profile or a higher --dns-speed.")
	}
	if w.edgesOnly {
		out = append(out, "DNS changes propagate slowly in this cluster, "+
			"so the run did not wait for DNS servers at its end. It does not show that they converge (guarantees 9 and 11).")
	}
	return out
}
