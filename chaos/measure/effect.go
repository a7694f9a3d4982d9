package measure

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/fault"
)

// Service is a kind of request that every run describes.
type Service struct {
	// Group is the name by which probes select the requests.
	Group string `json:"requests"`
	Label string `json:"-"`
}

// Services lists the kinds of requests, in the order of the output.
var Services = []Service{
	{calls.Own, "your requests"},
	{history.Edges, "API calls"},
	{calls.Writes, "writes"},
	{history.DNS, "DNS queries"},
}

// Effect is what clients saw around one fault.
type Effect struct {
	Step  string `json:"step"`
	Fault string `json:"fault"`
	// From and To count from the start of the history. To is nil while the fault lasts.
	From staleness.Duration  `json:"from_ms"`
	To   *staleness.Duration `json:"to_ms"`
	// ReplacedBy is a copy of Step.ReplacedBy.
	ReplacedBy string `json:"replaced_by,omitempty"`
	// HasLaterFaults is true if the figures include the effects of a later fault.
	HasLaterFaults bool `json:"includes_later_faults,omitempty"`
	// Services omits the kinds of requests that nobody has sent.
	Services []ServiceEffect `json:"services"`

	// atEdges is the result of effectAtEdges.
	atEdges fault.Effect
}

// ServiceEffect is what the clients of one service saw around a fault.
type ServiceEffect struct {
	Service
	Periods  map[experiment.Period]Figures `json:"periods"`
	Recovery Recovery                      `json:"recovery"`
	// IsIncomplete is true if the figures come from the edges, and the fault can act before an edge sees a request.
	IsIncomplete bool `json:"incomplete,omitempty"`
	// IsAtClient is true if the user's program has reported the requests itself.
	IsAtClient bool `json:"at_client,omitempty"`

	damage damage
}

// Figures describes the requests of one period. A figure is nil if there were too few requests for it.
type Figures struct {
	Requests int `json:"requests"`
	Errors   int `json:"errors"`
	// Rate is the number of requests that were sent per second.
	Rate *float64 `json:"per_second"`
	// AttemptRate is the rate at which a program's calls have reached the edges, or nil unless that is above Rate.
	AttemptRate  *float64 `json:"attempts_per_second,omitempty"`
	ErrorPercent *float64 `json:"error_percent"`
	P50          *Latency `json:"p50"`
	P99          *Latency `json:"p99"`
	Max          *Latency `json:"max"`
	// Staleness is nil for a service without places, and for a period without an observed change.
	Staleness *Staleness `json:"staleness"`
}

// Latency is a percentile of the latencies.
type Latency struct {
	Time staleness.Duration `json:"ms"`
	// IsFailure is true if the percentile falls on requests without a usable response, which count as calls.RequestTimeout.
	IsFailure bool `json:"failed,omitempty"`
}

// Staleness is the longest time until a write of a period was visible at a place.
type Staleness struct {
	// Time is 0 if it was shorter than Resolution.
	Time         staleness.Duration `json:"max_ms"`
	Resolution   staleness.Duration `json:"resolution_ms"`
	Place        string             `json:"place"`
	IsLowerBound bool               `json:"lower_bound"`
}

// MinRequests is the least number of requests from which a rate, a share or a median is computed.
const MinRequests = 5

// RequestsFor returns the number of requests that a percentile needs. With fewer than 100 requests, a p99 would only be the slowest one.
func RequestsFor(fraction float64) int {
	const roundingError = 1e-6
	if fraction == 1 {
		return 1
	}
	return max(MinRequests, int(min(math.Ceil(1/(1-fraction)-roundingError), math.MaxInt32)))
}

// DescribeShortage says that a percentile had too few requests, and how to get more.
func DescribeShortage(fraction float64, requests int) string {
	return fmt.Sprintf("it needs at least %s, but had %d; lengthen the period, as with --for, or send more requests",
		wording.Counted(RequestsFor(fraction), "request"), requests)
}

// effectOf measures a fault. The staleness ignores the responses after the horizon.
func (s *Set) effectOf(f Fault, samples map[string][]calls.Sample, horizon int64) Effect {
	e := Effect{
		Step:           f.Name,
		Fault:          f.Step.Fault,
		From:           microseconds(f.During().From),
		ReplacedBy:     f.ReplacedBy,
		HasLaterFaults: f.AloneUntil > 0,
		Services:       []ServiceEffect{},
		atEdges:        effectAtEdges(f.starts),
	}
	if to := f.During().To; to != Ongoing {
		e.To = new(microseconds(to))
	}
	stale := map[experiment.Period]staleness.Summary{}
	for period, w := range f.Periods {
		if period == experiment.PeriodDuring {
			stale[period] = s.Staleness.SummaryUntil(w.From, w.To, horizon)
		} else {
			stale[period] = s.StalenessIn(period, w.From, w.To)
		}
	}
	for _, service := range Services {
		all := samples[service.Group]
		if len(all) == 0 {
			continue
		}
		effect := ServiceEffect{Service: service, Periods: map[experiment.Period]Figures{}, Recovery: recoveryOf(f, all)}
		effect.damage = damageOf(f, effect.Recovery, all)
		effect.damage.staleness = s.unusualStaleness(stale, service.Group)
		effect.IsAtClient = service.Group == calls.Own && s.hasClient.Load()
		effect.IsIncomplete = service.Group == calls.Own && !effect.IsAtClient && s.canActUnseen(f)
		if effect.IsIncomplete {
			effect.Recovery = Recovery{State: RecoveryUnknown}
		}
		showsNoEffect := effect.Recovery.State == Unaffected || effect.IsAtClient && failsAsBefore(f, all)
		if showsNoEffect && s.hasMissed(f, effect) {
			effect.Recovery.State = NotExposed
			effect.Recovery.Time = 0
			effect.Recovery.AfterEnd = 0
		}
		for period, w := range f.Periods {
			figures := figuresOf(s.Calls.StatsIn(service.Group, w))
			if effect.IsAtClient && figures.Max != nil {
				// A program knows how long its failures took, and a longer timeout shows nowhere else.
				figures.Max = &Latency{Time: staleness.Duration(longestIn(w.Among(all), all))}
			}
			if figures.Requests >= MinRequests {
				figures.Rate = rateIn(w, all, service.Group != calls.Own)
			}
			if effect.IsAtClient && figures.Rate != nil {
				// A program reports one result for all attempts of a request.
				if attempts := s.rateAtEdges(w); attempts > *figures.Rate {
					figures.AttemptRate = &attempts
				}
			}
			if effect.IsAtClient && figures.Requests > 0 {
				// These requests are no sample. They are few if each of them hangs.
				figures.ErrorPercent = new(100 * float64(figures.Errors) / float64(figures.Requests))
			}
			if effect.IsIncomplete && period != experiment.PeriodBefore {
				figures = Figures{Requests: figures.Requests, Errors: figures.Errors}
			}
			figures.Staleness = worstStaleness(stale[period], service.Group)
			effect.Periods[period] = figures
		}
		// The damage includes the time until the recovery, so its own median could contradict the table.
		if during := effect.Periods[experiment.PeriodDuring].P50; during != nil && !during.IsFailure {
			effect.damage.median = time.Duration(during.Time)
		}
		e.Services = append(e.Services, effect)
	}
	return e
}

func figuresOf(stats calls.Stats) Figures {
	latency := func(fraction float64) *Latency {
		if stats.Calls < RequestsFor(fraction) || stats.Untimed > 0 {
			return nil
		}
		return &Latency{Time: staleness.Duration(stats.Quantile(fraction)), IsFailure: stats.IsUnansweredAt(fraction)}
	}
	f := Figures{
		Requests: stats.Calls,
		Errors:   stats.ErrorCount(),
		P50:      latency(0.5),
		P99:      latency(0.99),
		Max:      latency(1),
	}
	if stats.Calls >= MinRequests {
		f.ErrorPercent = new(stats.ErrorRate())
	}
	return f
}

func longestIn(w calls.Window, samples []calls.Sample) (longest time.Duration) {
	for _, s := range samples {
		if w.Contains(s) {
			longest = max(longest, s.Latency())
		}
	}
	return longest
}

// minRest is the shortest pause that can be a rest of a simulation's load.
const minRest = 3 * time.Second

// rateIn returns the requests per second in a window, without the time before the client's first request and after its last.
// If mayRest is true, long pauses do not count either.
func rateIn(w calls.Window, samples []calls.Sample, mayRest bool) *float64 {
	rest := max(minRest.Microseconds(), 4*medianGap(samples))
	var sent, elapsed int64
	for i := 1; i < len(samples); i++ {
		from, to := samples[i-1].Sent, samples[i].Sent
		if mayRest && to-from > rest {
			continue
		}
		elapsed += max(min(to, w.To)-max(from, w.From), 0)
		if to >= w.From && to < w.To {
			sent++
		}
	}
	if elapsed == 0 {
		return nil
	}
	return new(math.Round(1e8*float64(sent)/float64(elapsed)) / 100)
}

func (s *Set) canActUnseen(f Fault) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.faultStarts {
		hadEnded := func(end history.Line) bool {
			return end.Key == l.Key && end.Call >= l.Call && end.Call < f.During().From
		}
		if l.Call < f.During().To && usertraffic.CanActUnseen(l) && !slices.ContainsFunc(s.faultEnds, hadEnded) {
			return true
		}
	}
	return false
}
