package application

import (
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/machine"
	"github.com/posternhq/postern/internal/evidence"
)

func TestOverloadWithdrawsOnlyFailuresThatItCanExplain(t *testing.T) {
	survives := scenario{shown: 10, resolved: 25, recovered: 30}
	timesOut := scenario{shown: 10, resolved: 25, recovered: never}
	noFailover := scenario{shown: never, resolved: never, recovered: never}
	for name, test := range map[string]struct {
		scenario scenario
		load     machine.Load
		want     evidence.Status
	}{
		"a mild load":        {timesOut, machine.Load{Runnable: 3}, evidence.Failed},
		"an overload":        {timesOut, machine.Load{Runnable: 6}, evidence.Missing},
		"a stall":            {timesOut, machine.Load{Stall: 2 * time.Second}, evidence.Missing},
		"a broken path":      {noFailover, machine.Load{Runnable: 6}, evidence.Failed},
		"late health checks": {noFailover, machine.Load{Runnable: 30}, evidence.Missing},
		"a survival":         {survives, machine.Load{Runnable: 30}, evidence.Observed},
	} {
		test.scenario.load = test.load
		got := test.scenario.play()
		if got.Status != test.want || strings.Contains(got.Cause, "overloaded") != (test.want == evidence.Missing) {
			t.Errorf("%s: the status is %v, want %v: %s", name, got.Status, test.want, got.Cause)
		}
	}
}
