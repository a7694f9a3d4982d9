package staleness

import (
	"math"
	"time"
)

// answerClass says how a sample's answer relates to the change.
type answerClass int

const (
	// oldAnswer is an answer that one of the command's commits has replaced.
	oldAnswer answerClass = iota
	newAnswer
	// otherAnswer comes from a place that has all commits, and is neither the old answer nor the new one.
	otherAnswer
)

// classifier returns the class of a sample. For an old answer, it also returns when a commit replaced that answer.
type classifier func(sample) (c answerClass, replaced int64)

// noResponseTimeout is how long a place must be without a response to count as not responding, in addition to a few
// sampling intervals.
const noResponseTimeout = 2 * time.Second

// measureWindow measures how long one place kept giving old answers after the commit at the time committed. The
// function clock converts a time of the history to the clock on which the window is measured.
func (c *ChangeTracker) measureWindow(
	place string, samples sampleSeries, old answer, committed int64, classify classifier, clock func(int64) time.Duration,
) Window {
	w := Window{Place: place, Before: old.text, State: NoResponse}
	if len(samples) == 0 {
		w.State = NeverResponded
		return w
	}
	firstNew := int64(never)
	for _, s := range samples {
		switch class, at := classify(s); class {
		case newAnswer:
			firstNew = min(firstNew, s.received)
		case oldAnswer:
			firstNew = never
			committed = at
			if s.sent >= at {
				w.OldAnswers++
				w.Old = max(w.Old, Duration(clock(s.sent)-clock(at)))
			}
		}
	}
	last := samples.last()
	lastClass, _ := classify(last)
	switch {
	case lastClass == newAnswer:
		w.State = Changed
		w.NewAfter = max(Duration(clock(firstNew)-clock(committed)), w.Old)
	case c.now-last.received >= (noResponseTimeout + 4*c.interval).Microseconds():
		return w
	case lastClass == otherAnswer:
		w.State = Unexpected
	default:
		w.State = StillOld
	}
	w.After = last.text
	return w
}

const (
	// minConfirmations is the smallest number of consecutive new answers that make an answer stable. If 5% of the
	// requests still got another answer, 99 of 100 such runs would contain one.
	minConfirmations = 100
	// relapseFactor is how many times longer than any interrupted run of new answers the final run must be.
	relapseFactor = 20
	// missProbability is the accepted probability that a run of answers misses the smaller side of a canary.
	missProbability = 1e-6
)

// Stability is the evidence that a new answer will last.
type Stability struct {
	// Confirmations counts the new answers of all places since the last other answer, and Needed is the number that makes
	// the answer stable.
	Confirmations int `json:"confirmations"`
	Needed        int `json:"needed"`
}

// relapses counts how often a place has interrupted a run of new answers, by the class of the interrupting answer.
type relapses struct{ old, other int }

// measureStability examines the samples that were sent after the last commit. The argument minority is the smallest
// share of the requests that is known to take another way, or 0.
func (c *ChangeTracker) measureStability(
	places map[string]*sampleSeries, classify func(string) classifier, minority float64,
) (Stability, map[string]relapses) {
	result := Stability{Needed: minConfirmations}
	if minority > 0 {
		result.Needed = max(result.Needed, int(math.Ceil(math.Log(missProbability)/math.Log1p(-minority))))
	}
	committed := c.commitTime(c.commits[len(c.commits)-1])
	since := committed
	relapsed := map[string]relapses{}
	for id, samples := range places {
		classOf := classify(id)
		var counts relapses
		run := 0
		for _, s := range *samples {
			if s.sent < committed {
				continue
			}
			class, _ := classOf(s)
			if class == newAnswer {
				run++
				continue
			}
			switch {
			case run > 0 && class == oldAnswer:
				counts.old++
			case run > 0:
				counts.other++
			}
			result.Needed = max(result.Needed, relapseFactor*run)
			since = max(since, s.sent+1)
			run = 0
		}
		relapsed[id] = counts
	}
	for _, samples := range places {
		for _, s := range *samples {
			if s.sent >= since {
				result.Confirmations++
			}
		}
	}
	return result, relapsed
}

func (s Stability) stable() bool { return s.Confirmations >= s.Needed }

// detectableShare returns the share of other answers that the confirmations rule out with a confidence of 99%.
func (s Stability) detectableShare() float64 { return 1 - math.Pow(0.01, 1/float64(s.Confirmations)) }
