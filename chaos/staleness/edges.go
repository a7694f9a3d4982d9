package staleness

import (
	"maps"
	"slices"
)

const (
	// recentSamples is the number of an edge's latest samples in which a new answer is looked for. A single odd response
	// stops counting as a change once it has left them.
	recentSamples = 200
	// maxRelapses is how often an edge that has all commits may leave the new answer before it counts as alternating.
	maxRelapses = 5
)

// replacement describes the answer that replaces the old answer of the edges.
type replacement struct {
	// compared returns the part of an answer that counts.
	compared func(answer) answer
	// fresh is the new answer, if found is true.
	fresh answer
	found bool
	// known is false if no edge has responded from the command's newest version yet.
	known bool
}

// measureRequestWindows returns the windows of the HTTP request. The argument blocked is true if the command has blocked
// connections.
func (c *ChangeTracker) measureRequestWindows(blocked bool) Question {
	old := c.oldAnswers(c.edges)
	next := c.findNewAnswer(old)
	expecting := c.expected.describesResponse()
	q := Question{Text: c.request, Resolution: Duration(c.interval)}
	ids := slices.Sorted(maps.Keys(c.edges))
	if len(ids) == 0 {
		return q
	}
	q.Before = old[ids[0]].text
	// A change that also closes the open connections leaves no way to get a response from the newest version.
	q.Changed = next.found || expecting || !next.known && !blocked
	if !q.Changed {
		return q
	}
	isNew := func(a answer) bool { return next.found && next.compared(a) == next.fresh }
	if expecting {
		isNew = c.expected.matches
	}
	causes := c.newCauseFinder(next.compared)
	first := causes(old[ids[0]])
	q.Version = first.Version
	q.Operation = first.Key
	classify := func(id string) classifier {
		return func(s sample) (answerClass, int64) {
			switch {
			case isNew(s.answer):
				return newAnswer, 0
			case s.version >= c.lastCommitVersion() && next.compared(s.answer) != next.compared(old[id]):
				return otherAnswer, 0
			}
			// A command with several commits can produce intermediate answers. An edge that is stuck at such an
			// answer is as stale as one that is stuck at the original answer.
			return oldAnswer, causes(s.answer).Return
		}
	}
	stability, relapsed := c.measureStability(c.edges, classify, min(c.config.CanaryPercent, 100-c.config.CanaryPercent)/100)
	q.Stability = &stability
	q.canaryPercent = c.config.CanaryPercent
	for _, id := range ids {
		samples := *c.edges[id]
		w := c.measureWindow(id, samples, old[id], first.Return, classify(id), fromMicroseconds)
		// Only a cache can still change the answer of an edge that has all commits.
		final := len(samples) > 0 && samples.last().version >= c.lastCommitVersion() && !c.config.Cached
		counts := relapsed[id]
		alternates := counts.old+counts.other >= maxRelapses || counts.old > 0 && c.config.splitsTraffic()
		switch {
		case w.State == NoResponse:
		case final && alternates && !stability.stable():
			w.State = Alternating
			w.returnsToOld = counts.old > 0
		case final && expecting && w.State == StillOld:
			w.State = Unexpected
		case w.State != Changed:
		case isNew(old[id]) && w.OldAnswers == 0:
			// This edge gave the new answer even before the command.
			w = Window{Place: id, State: Unchanged, Before: w.Before, After: w.After}
		case w.Before == w.After:
			w.After += ", new body"
		}
		q.Windows = append(q.Windows, w)
	}
	if next.found || expecting {
		q.Doubt = c.doubtAboutCause(old[ids[0]], next.fresh, isNew)
		_, withCommit := c.timingOfChange(isNew)
		q.delayed = !withCommit
	}
	if q.Doubt == "" && !next.known {
		q.Doubt = "No edge has responded from the command's newest version."
	}
	return q
}

func (c *ChangeTracker) lastCommitVersion() uint64 { return c.commits[len(c.commits)-1].Version }

// findNewAnswer looks for the new answer at the edges that have the command's newest version.
//
// It compares bodies only if the status did not change and the body is otherwise constant. A body that contains a
// timestamp would else look like a new answer while revoked access still works.
func (c *ChangeTracker) findNewAnswer(old map[string]answer) replacement {
	next := c.latestDifferentAnswer(old, answer.withoutDigest)
	if !next.found && !c.expected.describesResponse() && c.bodiesWereConstant() {
		return c.latestDifferentAnswer(old, func(a answer) answer { return a })
	}
	return next
}

// latestDifferentAnswer finds an edge's latest answer from the newest version that differs from the edge's old answer.
func (c *ChangeTracker) latestDifferentAnswer(old map[string]answer, compared func(answer) answer) replacement {
	next := replacement{compared: compared}
	for _, id := range slices.Sorted(maps.Keys(c.edges)) {
		samples := *c.edges[id]
		for _, s := range slices.Backward(samples[max(len(samples)-recentSamples, 0):]) {
			if s.version < c.lastCommitVersion() {
				break
			}
			next.known = true
			if a := compared(s.answer); a != compared(old[id]) {
				next.fresh = a
				next.found = true
				return next
			}
		}
	}
	return next
}

// bodiesWereConstant reports whether each edge always sent the same body before it had any of the command's commits.
func (c *ChangeTracker) bodiesWereConstant() bool {
	for _, s := range c.edges {
		for _, one := range *s {
			if one.version < c.commits[0].Version && one.text == (*s)[0].text && one.digest != (*s)[0].digest {
				return false
			}
		}
	}
	return true
}
