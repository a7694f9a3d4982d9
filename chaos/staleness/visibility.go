package staleness

import (
	"math"
	"slices"
	"sort"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

// minIdlePause is the shortest pause between two requests after which the load counts as having rested. The
// simulator rests its clients during quiet periods. Such a pause says nothing about the place.
const minIdlePause = 3 * time.Second

// recordVisibility adds to the place what the requests reveal about the commit-to-visible time of each commit.
// The commits are in order, and so are the requests in seen. All times are multiplied by speed.
// It returns the number of commits that no response has shown yet.
func (p *Place) recordVisibility(commits []commit, seen []observation, speed float64) (unseen int) {
	scaled := func(us int64) time.Duration { return time.Duration(float64(fromMicroseconds(us)) * speed) }
	pause := max(minIdlePause, time.Duration(4*float64(p.Interval)/speed)).Microseconds()
	// oldest[i] is the oldest version in the responses from request i on. A commit counts as visible only
	// once no later response lacks it.
	oldest := make([]uint64, len(seen)+1)
	oldest[len(seen)] = math.MaxUint64
	for i, o := range slices.Backward(seen) {
		oldest[i] = oldest[i+1]
		if o.answered {
			oldest[i] = min(oldest[i], o.version)
		}
	}
	first := 0
	for _, c := range commits {
		if !p.DNS && len(seen) > 0 && c.at < seen[0].sent && oldest[0] >= c.version {
			// The load made this commit while it prepared, so the wait for its first request is no staleness.
			continue
		}
		for first < len(seen) && (!seen[first].answered || oldest[first] < c.version) {
			first++
		}
		// waited is the time from the commit to the sending of the last request that did not show the commit.
		waited := int64(-1)
		if first > 0 {
			waited = seen[first-1].sent - c.at
		}
		switch {
		case first < len(seen) && seen[first].sent-c.at-max(waited, 0) <= pause:
			p.Visible.Add(scaled(seen[first].received - c.at))
			// The estimate uses the time of sending, so that it does not measure latency. Only the upper bound
			// in p.Visible includes the wait for the response.
			p.brackets.add(scaled(waited), scaled(seen[first].sent-c.at))
		case waited >= 0:
			// The requests ended or rested before the commit was seen, so this is a lower bound.
			p.Visible.Add(scaled(waited))
			p.brackets.add(scaled(waited), notSeen)
		}
		if first == len(seen) {
			unseen++
		}
	}
	return unseen
}

// recordNameVisibility measures each write that added or removed one DNS name. The requests in seen have version 1
// if the name resolved. Writes before the time first or after the time last are skipped.
func (p *Place) recordNameVisibility(writes []history.Line, seen []observation, speed float64, first, last int64) {
	for i, w := range writes {
		if w.Outcome != history.OK || w.Return < first || w.Return > last {
			continue
		}
		until := int64(never)
		if i+1 < len(writes) {
			until = writes[i+1].Call
		}
		// Give the fresh answers version 1, so that this write can be treated as the commit of version 1.
		var period []observation
		from := sort.Search(len(seen), func(i int) bool { return seen[i].sent >= w.Return })
		for _, o := range seen[from:] {
			if o.sent >= until {
				break
			}
			if o.received >= until {
				continue
			}
			if w.Value != "added" {
				o.version = 1 - o.version
			}
			period = append(period, o)
		}
		unseen := p.recordVisibility([]commit{{at: w.Return, version: 1}}, period, speed)
		switch {
		case until == never:
			p.Pending += unseen
		case len(period) > 0:
			p.Overwritten += unseen
		}
	}
}

// countCommitsUpTo returns the number of commits that a version contains.
func countCommitsUpTo(commits []commit, version uint64) int {
	return sort.Search(len(commits), func(i int) bool { return commits[i].version > version })
}
