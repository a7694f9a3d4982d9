package measure

import (
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/machine"
	"github.com/posternhq/postern/internal/requestclass"
)

// Twenty requests take 400 ms each, and one of them also waits for a standstill of three seconds.
func TestOwnDelayExcusesOnlyWhatItExplains(t *testing.T) {
	s := &Set{Epoch: time.Now()}
	var at time.Duration
	for i := range 20 {
		took := 400 * time.Millisecond
		if i == 10 {
			took += 3 * time.Second
		}
		s.Add(history.Line{
			Kind: history.UserRequest, Target: history.AtClient, Outcome: history.OK, Call: at.Microseconds(), Return: (at + took).Microseconds(),
		})
		at += took
	}
	still := []machine.Standstill{{From: s.Epoch.Add(4200 * time.Millisecond), To: s.Epoch.Add(7200 * time.Millisecond)}}
	for name, c := range map[string]struct {
		standstills     []machine.Standstill
		queue           requestclass.FunctionLimit
		quantile, limit float64
		isExcused       bool
	}{
		"the slowest request":           {still, "", 1, 1000, true},
		"a client that is slow anyway":  {still, "", 1, 300, false},
		"a median":                      {still, "", 0.5, 300, false},
		"no standstill":                 {nil, "", 1, 1000, false},
		"queued calls":                  {nil, requestclass.LimitOfCluster, 1, 1000, true},
		"calls that AWS would throttle": {nil, requestclass.LimitReserved, 1, 1000, false},
	} {
		probe := &experiment.Postern{Calls: calls.Own, Quantile: c.quantile}
		why := s.OwnDelay(nil, c.standstills, c.queue).Excuse(probe, 3400, func(ms float64) bool { return ms < c.limit })
		if (why != "") != c.isExcused {
			t.Errorf("%s: got %q", name, why)
		}
	}
}

// For ten seconds, a request is sent each second. The machine stands still during the fifth and sixth.
func TestStandstillExcusesARateOrARecovery(t *testing.T) {
	s := &Set{Epoch: time.Now()}
	for i := range int64(10) {
		s.Add(history.Line{Kind: history.UserRequest, Target: history.AtClient, Outcome: history.OK, Call: i * 1e6, Return: (i + 1) * 1e6})
	}
	const second = 1e6
	d := s.OwnDelay(nil, []machine.Standstill{{From: s.Epoch.Add(4 * time.Second), To: s.Epoch.Add(6 * time.Second)}}, "")
	d.faults = []Fault{{Periods: map[experiment.Period]calls.Window{
		experiment.PeriodBefore: {From: 0, To: 3 * second},
		experiment.PeriodDuring: {From: 0, To: 10 * second},
		experiment.PeriodAfter:  {From: 20 * second, To: 30 * second},
	}}}
	above := func(limit float64) func(float64) bool { return func(rate float64) bool { return rate > limit } }
	below := func(limit float64) func(float64) bool { return func(ms float64) bool { return ms < limit } }
	d.faults[0].Name = "own"
	d.faults = append(d.faults, Fault{Name: "other"})
	latency := func(period experiment.Period, step string) *experiment.Postern {
		return &experiment.Postern{Calls: calls.Own, Quantile: 1, Period: period, Step: step}
	}
	frozen := s.OwnDelay(nil, []machine.Standstill{{From: s.Epoch, To: s.Epoch.Add(time.Minute)}}, "")
	frozen.faults = d.faults
	recovery := &experiment.Postern{Calls: calls.Own, CallRecovery: true}
	queued := s.OwnDelay(nil, nil, requestclass.LimitOfCluster)
	for name, c := range map[string]struct {
		why       string
		isExcused bool
	}{
		"a rate that it explains":            {d.ExcuseRate(experiment.PeriodDuring, 1, above(1.2)), true},
		"a rate that is low anyway":          {d.ExcuseRate(experiment.PeriodDuring, 1, above(1.3)), false},
		"a rate before it":                   {d.ExcuseRate(experiment.PeriodBefore, 1, above(0)), false},
		"a rate without requests":            {d.ExcuseRate(experiment.PeriodAfter, 0, above(1)), false},
		"a rate with queued calls":           {queued.ExcuseRate(experiment.PeriodDuring, 1, above(2)), true},
		"a recovery that it explains":        {d.Excuse(recovery, 3000, below(1500)), true},
		"a recovery that is slow":            {d.Excuse(recovery, 9000, below(1500)), false},
		"errors with queued calls":           {queued.Excuse(&experiment.Postern{Calls: calls.Own}, 50, below(1)), false},
		"writes with queued calls":           {queued.Excuse(&experiment.Postern{Calls: "writes", Quantile: 1}, 50, below(1)), false},
		"a latency before it":                {d.Excuse(latency(experiment.PeriodBefore, ""), 0, below(2000)), false},
		"a latency under any step":           {d.Excuse(latency(experiment.PeriodDuring, ""), 0, below(2000)), true},
		"a latency under this step":          {d.Excuse(latency(experiment.PeriodDuring, "own"), 0, below(2000)), true},
		"a latency under another step":       {d.Excuse(latency(experiment.PeriodDuring, "other"), 0, below(2000)), false},
		"a latency of all clients":           {d.Excuse(&experiment.Postern{Calls: "all", Quantile: 1}, 0, below(2000)), true},
		"a latency of other clients":         {d.Excuse(&experiment.Postern{Calls: "writes", Quantile: 1}, 0, below(2000)), false},
		"errors that are within their limit": {d.Excuse(&experiment.Postern{Calls: calls.Own}, 0, below(1)), true},
		"a slow recovery without errors":     {d.Excuse(recovery, 9000, below(1)), false},
		"a period in which nothing has run":  {frozen.ExcuseRate(experiment.PeriodDuring, 0, above(1)), true},
		"no delays":                          {OwnDelay{}.Excuse(latency("", ""), 0, below(2000)), false},
		"a figure without requests":          {d.Excuse(&experiment.Postern{CallRecovery: true}, 1, below(1)), false},
	} {
		if (c.why != "") != c.isExcused {
			t.Errorf("%s: got %q", name, c.why)
		}
	}
}
