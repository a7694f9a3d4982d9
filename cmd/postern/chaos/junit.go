package chaos

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/junit"
)

// suiteOfRun returns a suite with one test case for each finding.
func suiteOfRun(title string, result *chaos.Result) junit.Suite {
	suite := junit.Suite{
		Name:     title,
		Time:     result.Journal.Duration,
		Warnings: strings.Join(result.Outcome.Warnings, "\n"),
	}
	for _, f := range result.Outcome.Findings {
		if f.Guarantee > 0 && !result.Outcome.Shows(f.Result) {
			continue
		}
		one := junit.Case{Name: f.Name, Class: f.Kind}
		said := &junit.Message{Message: f.String()}
		if f.Guarantee > 0 {
			one.Name, one.Class = fmt.Sprintf("%d: %s", f.Guarantee, f.Name), "guarantees"
			for _, line := range result.Verdicts[f.Guarantee-1].Evidence {
				said.Text += line.String() + "\n"
			}
		}
		if f.Kind == "hypothesis" {
			one.Name = "steady state"
		}
		switch {
		case f.Result.Status() == evidence.Failed:
			one.Failure = said
		case f.PreventsPass():
			one.Error = said
		case f.Result == verdict.NotExercised:
			one.Skipped = said
		case result.Outcome.IsAnswer && f.Guarantee == 0:
			one.Skipped = &junit.Message{Message: "The run has only measured the faults. Add --threshold to judge them."}
		}
		suite.Add(one)
	}
	addDoubts(&suite, result.Outcome.Evidence)
	return suite
}

// addDoubts adds a test case for each doubt. An open doubt is an error, and an accepted one is skipped.
func addDoubts(s *junit.Suite, result evidence.Result) {
	for _, doubt := range result.Doubts {
		one := junit.Case{Name: doubt.Name, Class: "doubt"}
		if doubt.Accepted {
			one.Skipped = &junit.Message{Message: doubt.Text}
		} else {
			one.Error = &junit.Message{Message: doubt.Text}
		}
		s.Add(one)
	}
}

// suiteOf returns a suite with a test case for each requirement.
func suiteOf(title string, result evidence.Result) junit.Suite {
	suite := junit.Suite{Name: title}
	for _, requirement := range result.Requirements {
		one := junit.Case{Name: requirement.Text, Class: "series"}
		switch requirement.Status {
		case evidence.Failed:
			one.Failure = &junit.Message{Message: requirement.Detail}
		case evidence.Missing:
			one.Error = &junit.Message{Message: requirement.Detail}
		}
		suite.Add(one)
	}
	return suite
}
