// Package reserves finds the runs that passed only because a burst, a quota or a cache had not run out yet, or because a
// backend has hidden the failures of another API, or because Postern has served an AWS call that AWS would not.
//
// A response describes only the API that sent it. This package reads the edges' feed instead, so it also sees the APIs that
// a backend calls, and the requests of clients that a gate does not control. A Ledger judges the feed's requests. A Watch
// reads the feed for a gate, separates other clients' traffic where it can, and has the edges check what their caches hide.
//
// Nothing links a backend's request to its cause, so another client's requests count too, with three exceptions: the judged
// methods are mocks, the other client is a gate, or its requests keep their rate after this gate has stopped sending. A
// backend's stopped connection or failed lookup of an API's name raises a doubt whatever the gate's limit on errors is.
package reserves

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/requestclass"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// maxFlows limits the memory of a Ledger.
const maxFlows = 1 << 14

// DoubtUnseen names the doubt about requests that the edges have not reported.
const DoubtUnseen = "unseen-requests"

// flowKey identifies the requests from one address to one method.
type flowKey struct {
	// stage has the form API_ID/NAME, and request is a verb and a URL.
	stage, request, source string
	canary, duringFault    bool
}

func keyOf(r *adminv1.ServedRequest) flowKey {
	return flowKey{stage: r.GetStage(), request: r.GetMethod() + " " + r.GetUrl(), source: r.GetSourceAddress(), canary: r.GetCanary()}
}

// method returns the key that the flows of all sources to the same method share.
func (k flowKey) method() flowKey {
	k.source = ""
	return k
}

func countOf(r *adminv1.ServedRequest) int { return max(int(r.GetCount()), 1) }

// Ledger sums up the reserves that served requests have relied on. The zero value is ready for use.
type Ledger struct {
	// flows counts the successful requests.
	flows map[flowKey]requestclass.Usage
	// checks records, for each method, what happened to the requests that a cache did not answer.
	checks map[cacheKey]checkResult
	// full is true if requests were left out because of maxFlows.
	full bool
}

// cacheKey identifies one cache of a method. The cache has the name of its doubt.
type cacheKey struct {
	method flowKey
	cache  string
}

type checkResult int

const (
	unchecked checkResult = iota
	succeeded
	failed
)

var cacheNouns = map[string]string{
	requestclass.DoubtStageCache:      "the stage's cache",
	requestclass.DoubtAuthorizerCache: "the authorizer's cache",
}

// Add counts a request, or a group of equal requests. duringFault is true if a fault was in force.
func (l *Ledger) Add(r *adminv1.ServedRequest, duringFault bool) {
	if r.GetStage() == "" || !r.GetSucceeded() && r.GetFailedWithout() == "" {
		return
	}
	if l.flows == nil {
		l.flows = map[flowKey]requestclass.Usage{}
		l.checks = map[cacheKey]checkResult{}
	}
	key := keyOf(r)
	key.duringFault = duringFault
	usage, known := l.flows[key]
	if !known && len(l.flows) == maxFlows {
		l.full = true
		return
	}
	if cache := r.GetFailedWithout(); cache != "" {
		l.checks[cacheKey{key.method(), cache}] = failed
		l.flows[key] = usage
		return
	}
	usage.Merge(requestclass.Reserves{
		StageCache:      r.GetFromCache(),
		AuthorizerCache: r.GetAuthorizerCached(),
		RateLimit:       r.RateLimit,
		Burst:           r.GetUsedBurst(),
		QuotaLeft:       r.QuotaLeft,
	}.Times(countOf(r)))
	l.flows[key] = usage
	if !r.GetFromCache() {
		l.noteSuccess(cacheKey{key.method(), requestclass.DoubtStageCache})
	}
	if !r.GetAuthorizerCached() {
		l.noteSuccess(cacheKey{key.method(), requestclass.DoubtAuthorizerCache})
	}
}

func (l *Ledger) noteSuccess(key cacheKey) { l.checks[key] = max(l.checks[key], succeeded) }

// forgetSuccesses makes every cache unchecked again, unless its check has failed.
func (l *Ledger) forgetSuccesses() {
	maps.DeleteFunc(l.checks, func(_ cacheKey, result checkResult) bool { return result == succeeded })
}

func (l *Ledger) sortedFlows() []flowKey {
	return slices.SortedFunc(maps.Keys(l.flows), func(a, b flowKey) int {
		return cmp.Or(cmp.Compare(a.stage, b.stage), cmp.Compare(a.request, b.request), cmp.Compare(a.source, b.source))
	})
}

// usedCaches returns the caches that a flow has relied on, or has failed without.
func (l *Ledger) usedCaches(key flowKey) (used []cacheKey) {
	add := func(cache string, hits int) {
		if key := (cacheKey{key.method(), cache}); hits > 0 || l.checks[key] == failed {
			used = append(used, key)
		}
	}
	add(requestclass.DoubtStageCache, l.flows[key].StageCache)
	add(requestclass.DoubtAuthorizerCache, l.flows[key].AuthorizerCache)
	return used
}

// stagesWithCaches returns the stages that have a used cache, and reports whether one of these caches is unchecked.
func (l *Ledger) stagesWithCaches() (stages []string, pending bool) {
	for _, key := range l.sortedFlows() {
		for _, cache := range l.usedCaches(key) {
			stages = append(stages, key.stage)
			pending = pending || l.checks[cache] == unchecked
		}
	}
	return slices.Compact(stages), pending
}

// findings adds at most one doubt of each name for each stage to a result.
type findings struct {
	result *evidence.Result
	seen   map[[2]string]bool
}

func newFindings(result *evidence.Result) findings { return findings{result, map[[2]string]bool{}} }

func (f findings) add(stage, name, format string, args ...any) {
	if key := [2]string{stage, name}; !f.seen[key] {
		f.seen[key] = true
		f.result.AddDoubt(name, format, args...)
	}
}

func (f findings) addRateDoubts(stage, subject string, usage requestclass.Usage, period time.Duration) {
	var found evidence.Result
	usage.AddRateDoubts(&found, period)
	for _, doubt := range found.Doubts {
		f.add(stage, doubt.Name, "%s: %s", subject, doubt.Text)
	}
}

// AddRateDoubts adds the doubts about bursts and quotas, for requests that were spread over a period.
func (l *Ledger) AddRateDoubts(result *evidence.Result, period time.Duration) {
	found := newFindings(result)
	// A busy method must not hide a throttled one, so each flow is judged alone. Methods can also share a limit, and many
	// addresses can share a method, so each stage is then judged as a whole.
	stages := map[string]requestclass.Usage{}
	for _, key := range l.sortedFlows() {
		found.addRateDoubts(key.stage, key.request, l.flows[key], period)
		sum := stages[key.stage]
		sum.Merge(l.flows[key])
		stages[key.stage] = sum
	}
	for _, stage := range slices.Sorted(maps.Keys(stages)) {
		found.addRateDoubts(stage, "The stage "+stage, stages[stage], period)
	}
	if l.full {
		result.AddDoubt(DoubtUnseen, "Requests went to more than %d different URLs, and the others may have relied on a burst, "+
			"a quota or a cache.", maxFlows)
	}
}

// AddFaultDoubts adds a doubt for each stage whose cache has answered during a fault. A request that missed the cache
// removes no such doubt, because it says nothing about the other faults.
func (l *Ledger) AddFaultDoubts(result *evidence.Result) {
	found := newFindings(result)
	for _, key := range l.sortedFlows() {
		if key.duringFault && l.flows[key].StageCache > 0 {
			found.add(key.stage, requestclass.DoubtStageCache, "A stage's cache has served %s during a failure, and hides the backend "+
				"until its entry expires. Turn the cache off for a sweep.", key.request)
		}
	}
}

// addCacheDoubts adds a doubt for each cache without which no request is known to succeed.
func (l *Ledger) addCacheDoubts(result *evidence.Result) {
	found := newFindings(result)
	// A failed check says more than a missing one, so it comes first.
	for _, outcome := range []checkResult{failed, unchecked} {
		format := "%s succeeded with the help of %s, but a request that bypassed this cache did not. " +
			"Clients will get errors when the cached result expires."
		if outcome == unchecked {
			format = "%s succeeded with the help of %s, and no request showed that it also succeeds without. " +
				"Flush the cache before the run."
		}
		for _, key := range l.sortedFlows() {
			for _, used := range l.usedCaches(key) {
				if l.checks[used] == outcome {
					found.add(key.stage, used.cache, format, key.request, cacheNouns[used.cache])
				}
			}
		}
	}
}
