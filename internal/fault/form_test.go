package fault

import (
	"strings"
	"testing"
	"time"
)

func TestPropertiesOfFaults(t *testing.T) {
	blames := func(cause string) func(Fault) bool {
		return func(f Fault) bool { return strings.Contains(f.WhyNoHits(), cause) }
	}
	for name, c := range map[string]struct {
		holds   func(Fault) bool
		yes, no []string
	}{
		"is mild": {
			Fault.IsMild,
			[]string{"clock n1 jump +1h", "clock n1 rate 2"},
			[]string{"clock n1 jump +2h", "clock n1 jump -1s", "clock n1 rate 3", "disk n1 full", "api all down"},
		},
		"delays changes by more than a minute": {
			func(f Fault) bool { return f.DelaysChangesBeyond(time.Minute) },
			[]string{"dns all lost", "dns all lag 2m"},
			[]string{"dns all lag 1m", "disk n1 full"},
		},
		"acts on requests": {
			Fault.ActsOnRequests,
			[]string{"links clients edges cut", "api all down", "backend 127.0.0.1:1 down"},
			[]string{"links n1 n2 cut"},
		},
		"is of all APIs": {Fault.IsOfAllAPIs, []string{"api all down"}, []string{"api shop down", "dns all down"}},
		"can miss by chance": {
			blames("by chance"),
			[]string{"api all down 5%"},
			[]string{"api all status 503", "links n1 n2 loss 5%", "links clients edges duplicate 5%", "calls all throttle 5% first 9"},
		},
		"spares the load": {
			blames("exempts the built-in load"),
			[]string{"api all down first 1"},
			[]string{"api all status 503", "calls all throttle first 9"},
		},
	} {
		for want, list := range map[bool][]string{true: c.yes, false: c.no} {
			for _, leased := range must(t, list...) {
				if c.holds(leased.Fault) != want {
					t.Errorf("%q %s = %t", leased.Fault, name, !want)
				}
			}
		}
	}
}

func TestWhichHitsMayBeAnyClients(t *testing.T) {
	for text, want := range map[string]bool{
		"dns all down":            true,
		"dns all lag 5s":          false,
		"links clients edge1 cut": true,
		"link n1 n2 cut":          false,
	} {
		if got := must(t, text)[0].Fault.HitsAnyClient(); got != want {
			t.Errorf("%s: got %t", text, got)
		}
	}
}
