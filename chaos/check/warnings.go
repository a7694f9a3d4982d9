package check

import (
	"fmt"
	"strconv"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// Measure is one of a machine, with the value from which on elections and slow answers prove
// little.
type Measure struct {
	Key, Label, Unit string
	Much             float64
}

// Measures are those that a history has.
var Measures = []Measure{
	{history.Busy, "processors busy", " %", 90},
	{history.Load, "waiting for a processor", " for each", Starved},
	{history.Sync, "fsync", " ms", 50},
}

// oftenPercent is how many of its samples make a machine a busy one.
const oftenPercent = 10

// warnings collects what makes a run say less, besides its faults.
type warnings struct {
	samples, over map[string]int
	others        int
	flips         []string // faults of that kind
	jumped        time.Duration
	edgesOnly     bool // were waited for at the end
}

func (w *warnings) add(l history.Line) {
	switch l.Kind {
	case history.Machine:
		value, err := strconv.ParseFloat(l.Value, 64)
		if err != nil {
			return
		}
		if l.Key == history.Clock {
			if jump := time.Duration(value * float64(time.Millisecond)); jump.Abs() > w.jumped.Abs() {
				w.jumped = jump
			}
			return
		}
		w.samples[l.Key]++
		for _, m := range Measures {
			if m.Key == l.Key && value > m.Much {
				w.over[l.Key]++
			}
		}
	case history.Fault:
		if f, err := fault.Parse(l.Value); err == nil && f.Effect == fault.Flip {
			w.flips = append(w.flips, l.Value)
		}
	case history.Others:
		w.others++
	case history.Wait:
		w.edgesOnly = w.edgesOnly || l.Client == history.Settle && l.Target == history.Edges
	}
}

// Warnings returns sentences on what makes this run say less than others: a machine without
// processors to spare, whose clock jumps, other users of the cluster, faults that may have done
// nothing or whose damage stays, slow DNS.
func (c *Checkers) Warnings() (out []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := &c.warnings
	for _, m := range Measures {
		if share := 100 * w.over[m.Key] / max(w.samples[m.Key], 1); share >= oftenPercent {
			out = append(out, fmt.Sprintf("This machine was too busy in %d %% of the samples (%s: above %g%s). Elections and slow answers may come from that.", share, m.Label, m.Much, m.Unit))
			break // the others have the same cause
		}
	}
	if w.jumped != 0 {
		out = append(out, fmt.Sprintf("This machine's clock jumped by %v. Times in logs, certificates and DNS changes of that moment prove little.", w.jumped.Round(100*time.Millisecond)))
	}
	if w.others > 0 {
		out = append(out, fmt.Sprintf("The cluster had other users: the load did not make %d of the writes. What they changed may explain what the clients saw.", w.others))
	}
	for _, text := range c.faults.missed {
		out = append(out, fmt.Sprintf("Nothing shows that the fault %q has struck, so it counts for no guarantee.", text))
	}
	for _, text := range w.flips {
		out = append(out, fmt.Sprintf("The fault %q damages data for good. A node goes on from its memory, and refuses to start the next time.", text))
	}
	if w.edgesOnly {
		out = append(out, "Names of this cluster come and go long after their change, so the run did not wait for DNS servers at its end: it does not show that they get there (guarantees 9 and 11).")
	}
	return out
}
