package calibrate

import (
	"slices"
	"testing"
)

// Two simulations stand for the lab and the witness, so that the result does not depend on the machine.
func TestRulesFindAWrongLab(t *testing.T) {
	l := newLab(t)
	editPrinted := func(edit func(*period)) func(*output) {
		return func(o *output) { edit(o.service(apiCalls).Periods["during"]) }
	}
	everyTenthFailure := func(edit func(*output, *sample)) func(*output) {
		return func(o *output) {
			for i, s := range slices.Clone(o.history.requests[apiCalls]) {
				if s.failed && i%10 == 0 {
					edit(o, s)
				}
			}
		}
	}
	const failing, slow = "links clients edges cut", "links clients edges delay 50ms"
	runs := map[string][]finishedRun{}
	for _, fault := range []string{failing, slow} {
		for _, seed := range []string{"1", "2"} {
			experiment := calibration{fault: fault}.experiment(realFaultTime)
			runs[fault] = append(runs[fault], l.run(t, experiment, "--sim", "--dns-profile", "instant", "--seed", seed))
		}
	}
	for name, c := range map[string]struct {
		fault string
		edit  func(*output)
		// A lab with a wrong history prints figures that agree with that history.
		isHistoryWrong bool
	}{
		"correct under failures":           {fault: failing},
		"correct under delays":             {fault: slow},
		"prints a tenth fewer failures":    {failing, editPrinted(func(p *period) { p.Errors -= p.Errors / 10 }), false},
		"prints twice the median":          {slow, editPrinted(func(p *period) { p.P50.MS *= 2 }), false},
		"prints a longer recovery":         {failing, func(o *output) { o.service(apiCalls).Recovery.Time += 100 }, false},
		"records some failures as success": {failing, everyTenthFailure(func(_ *output, s *sample) { s.failed = false }), true},
		"loses a tenth of its failures": {failing, everyTenthFailure(func(o *output, lost *sample) {
			o.history.requests[apiCalls] = slices.DeleteFunc(o.history.requests[apiCalls], func(s *sample) bool { return s == lost })
			o.service(apiCalls).Periods["during"].Requests--
			o.service(apiCalls).Periods["during"].Errors--
		}), false},
		"records twice the latencies": {slow, func(o *output) {
			for _, s := range o.history.requests[apiCalls] {
				s.ended = s.ended.Add(s.ended.Sub(s.sent))
			}
		}, true},
	} {
		measured, witnessed := runs[c.fault][0].read(t), runs[c.fault][1].read(t).history
		if c.edit != nil {
			c.edit(&measured)
		}
		h := measured.history
		found := checkExperience(h.underFault(h.requests[apiCalls]), witnessed.underFault(witnessed.requests[apiCalls]))
		if !c.isHistoryWrong {
			found = append(found, measured.checkArithmetic(apiCalls)...)
		}
		if (len(found) > 0) != (c.edit != nil) {
			t.Errorf("%s: the rules find %q", name, found)
		}
	}
}
