package chaos

import (
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

func TestStrategies(t *testing.T) {
	file := experiment.Runtime{Hypothesis: experiment.Continuously, Every: time.Second, Rollbacks: experiment.RollbackAlways}
	got := file
	(&strategies{}).apply(&got)
	if got != file {
		t.Errorf("without flags, %+v became %+v", file, got)
	}
	s := strategies{RollbackStrategy: "never", HypothesisStrategy: "during-method-only", HypothesisFrequency: 0.5, FailFast: true}
	s.apply(&got)
	if want := (experiment.Runtime{Hypothesis: experiment.During, Every: 500 * time.Millisecond, FailFast: true, Rollbacks: experiment.RollbackNever}); got != want {
		t.Errorf("got %+v", got)
	}
	if err := s.valid(); err != nil {
		t.Error(err)
	}
	if got := s.given(); got != " --rollback-strategy never --hypothesis-strategy during-method-only --hypothesis-frequency 0.5 --fail-fast" {
		t.Errorf("got %q", got)
	}
	for _, s := range []strategies{{RollbackStrategy: "sometimes"}, {HypothesisStrategy: "continuous"}, {HypothesisFrequency: -1}} {
		if s.valid() == nil {
			t.Errorf("%+v is valid", s)
		}
	}
}
