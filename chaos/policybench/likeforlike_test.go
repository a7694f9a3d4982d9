package policybench

import (
	"testing"
	"time"
)

func TestWhenPoliciesAreMeasuredInTheirStoredForm(t *testing.T) {
	constant, denying := policyOf(t, allowAll), policyOf(t, allowAll, denyLike("aws:UserAgent", "*bot*"))
	limit := new(50.0)
	for name, c := range map[string]struct {
		config   Config
		isStored bool
	}{
		"a constant baseline":           {Config{Policies: []*Policy{constant, denying}, MaxSlowdown: limit}, true},
		"a saved constant":              {Config{Policies: []*Policy{constant}, IsBaseline: true}, true},
		"two constants":                 {Config{Policies: []*Policy{constant, constant}, MaxSlowdown: limit}, false},
		"a baseline that does work":     {Config{Policies: []*Policy{denying, constant}, MaxSlowdown: limit}, false},
		"one policy under a limit":      {Config{Policies: []*Policy{constant}, MaxSlowdown: limit}, false},
		"two saved constants":           {Config{Policies: []*Policy{constant, constant}, MaxSlowdown: limit, IsBaseline: true}, false},
		"a saved policy that does work": {Config{Policies: []*Policy{denying}, IsBaseline: true}, false},
		"a constant among the others":   {Config{Policies: []*Policy{constant, denying, constant}, MaxSlowdown: limit}, true},
		"no limit":                      {Config{Policies: []*Policy{constant, denying}}, false},
		"a limit on the edge's time":    {Config{Policies: []*Policy{constant, denying}, MaxSlowdown: limit, MaxTime: new(time.Second)}, false},
	} {
		if got := benchmarkOf(t, c.config).setup[formKey] == storedForm; got != c.isStored {
			t.Errorf("with %s, the stored form is measured = %t", name, got)
		}
	}
}
