package chaos

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

// strategies contains the flags, named as in Chaos Toolkit, that override the "runtime" section of an
// experiment file: when to check the hypothesis, and when to roll back.
type strategies struct {
	RollbackStrategy    string  `help:"When to roll back: default (unless the run was interrupted or the hypothesis did not hold before), always, never or deviated." placeholder:"WHEN"`
	HypothesisStrategy  string  `help:"When to check the hypothesis: default (before and after), before-method-only, after-method-only, during-method-only, continuously or skip." placeholder:"WHEN"`
	HypothesisFrequency float64 `help:"Seconds between two checks during the method." placeholder:"SECONDS"`
	FailFast            bool    `help:"Stop the method as soon as a check during the method deviates."`
}

func (s *strategies) valid() error {
	for _, flag := range []struct {
		name, value string
		allowed     []string
	}{
		{"--rollback-strategy", s.RollbackStrategy, experiment.RollbackStrategies},
		{"--hypothesis-strategy", s.HypothesisStrategy, experiment.Strategies},
	} {
		if flag.value != "" && !slices.Contains(flag.allowed, flag.value) {
			return fmt.Errorf("%s %s: must be one of %s", flag.name, flag.value, strings.Join(flag.allowed, ", "))
		}
	}
	if s.HypothesisFrequency < 0 || s.HypothesisFrequency > 1e6 {
		return fmt.Errorf("--hypothesis-frequency %g: must be the number of seconds between two checks", s.HypothesisFrequency)
	}
	return nil
}

func (s *strategies) apply(r *experiment.Runtime) {
	if s.RollbackStrategy != "" {
		r.Rollbacks = experiment.RollbackStrategy(s.RollbackStrategy)
	}
	if s.HypothesisStrategy != "" {
		r.Hypothesis = experiment.Strategy(s.HypothesisStrategy)
	}
	if s.HypothesisFrequency > 0 {
		r.Every = time.Duration(s.HypothesisFrequency * float64(time.Second))
	}
	r.FailFast = r.FailFast || s.FailFast
}

// given returns the flags that were set, for repeating a run.
func (s *strategies) given() (text string) {
	if s.RollbackStrategy != "" {
		text += " --rollback-strategy " + s.RollbackStrategy
	}
	if s.HypothesisStrategy != "" {
		text += " --hypothesis-strategy " + s.HypothesisStrategy
	}
	if s.HypothesisFrequency > 0 {
		text += fmt.Sprintf(" --hypothesis-frequency %g", s.HypothesisFrequency)
	}
	if s.FailFast {
		text += " --fail-fast"
	}
	return text
}
