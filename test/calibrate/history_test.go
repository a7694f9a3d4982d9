package calibrate

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"testing"
	"time"
)

// history is what the lab has recorded about its last fault.
type history struct {
	// The fault may have been in force from began to healed, and was certainly in force from imposed to lifted.
	began, imposed, lifted, healed time.Time
	// settled is the start of the fault in the background, if there is one.
	settled time.Time
	// requests holds the requests of each group.
	requests map[string]Samples
}

// groupsOfKinds gives the group of each kind of request that goes to a service's address.
var groupsOfKinds = map[string]string{"invoke": apiCalls, "write": writes, "resolve": queries}

// readHistory reads history.jsonl. imposed is the time of day at which the last fault was in force.
func readHistory(t *testing.T, path string, imposed time.Time) history {
	type line struct {
		Kind, Key, Outcome string
		Status             int
		Call               int64 `json:"call_us"`
		Return             int64 `json:"return_us"`
		ViaService         bool  `json:"via_service"`
	}
	data, err := os.ReadFile(path)
	must(t, err)
	var lines []line
	var lastFault string
	var settled int64
	events := map[[2]string]int64{}
	for text := range bytes.Lines(data) {
		var l line
		must(t, json.Unmarshal(text, &l))
		lines = append(lines, l)
		events[[2]string{l.Kind, l.Key}] = l.Call
		if l.Kind == "fault" {
			settled = events[[2]string{"fault", lastFault}]
			lastFault = l.Key
		}
	}
	offsetOf := func(kind string) int64 { return events[[2]string{kind, lastFault}] }
	at := func(offset int64) time.Time {
		return imposed.Add(time.Duration(offset-offsetOf("imposed")) * time.Microsecond)
	}
	h := history{at(offsetOf("fault")), imposed, at(offsetOf("lifted")), at(offsetOf("healed")), at(settled), map[string]Samples{}}
	for _, l := range lines {
		group := ""
		if l.Kind == "user-request" {
			group = ownCalls
		} else if l.ViaService {
			group = groupsOfKinds[l.Kind]
		}
		if group != "" {
			h.requests[group] = append(h.requests[group], &sample{at(l.Call), at(l.Return), l.Outcome != "ok", l.Status != 0})
		}
	}
	for _, requests := range h.requests {
		slices.SortStableFunc(requests, func(a, b *sample) int { return a.sent.Compare(b.sent) })
	}
	return h
}

// underFault returns the requests that were sent while the fault was certainly in force.
func (h history) underFault(all Samples) Samples { return all.SentBetween(h.imposed, h.lifted) }
