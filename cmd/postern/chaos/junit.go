package chaos

import (
	"encoding/xml"
	"fmt"
	"os"
	"strings"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/internal/evidence"
)

// testSuite is the subset of the JUnit format that CI systems display.
type testSuite struct {
	XMLName  xml.Name   `xml:"testsuite"`
	Name     string     `xml:"name,attr"`
	Tests    int        `xml:"tests,attr"`
	Failures int        `xml:"failures,attr"`
	Errors   int        `xml:"errors,attr"`
	Skipped  int        `xml:"skipped,attr"`
	Time     float64    `xml:"time,attr"`
	Cases    []testCase `xml:"testcase"`
	Warnings string     `xml:"system-out,omitempty"`
}

type testCase struct {
	Name    string   `xml:"name,attr"`
	Class   string   `xml:"classname,attr"`
	Failure *message `xml:"failure"`
	Error   *message `xml:"error"`
	Skipped *message `xml:"skipped"`
}

type message struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",chardata"`
}

// unfinished is the content of the JUnit file until the run has a result.
var unfinished = testSuite{Name: "chaos", Tests: 1, Errors: 1, Cases: []testCase{{
	Name:  "the run has a result",
	Class: "run",
	Error: &message{Message: "The run has no result: it could not start, or it was ended. What it printed says why."},
}}}

// writeJUnit writes the result of a run to a JUnit XML file, with one test case for each finding.
func writeJUnit(name, title string, result *chaos.Result) error {
	suite := testSuite{
		Name:     title,
		Time:     result.Journal.Duration,
		Warnings: strings.Join(result.Outcome.Warnings, "\n"),
	}
	for _, f := range result.Outcome.Findings {
		if f.Guarantee > 0 && !result.Outcome.Shows(f.Result) {
			continue
		}
		one := testCase{Name: f.Name, Class: f.Kind}
		said := &message{Message: f.String()}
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
			suite.Failures++
		case f.PreventsPass():
			one.Error = said
			suite.Errors++
		case f.Result == verdict.NotExercised:
			one.Skipped = said
			suite.Skipped++
		}
		suite.Cases = append(suite.Cases, one)
	}
	suite.addDoubts(result.Outcome.Evidence)
	suite.Tests = len(suite.Cases)
	return writeSuite(name, suite)
}

// addDoubts adds a test case for each doubt. An open doubt is an error, and an accepted one is skipped.
func (s *testSuite) addDoubts(result evidence.Result) {
	for _, doubt := range result.Doubts {
		one := testCase{Name: doubt.Name, Class: "doubt"}
		if doubt.Accepted {
			one.Skipped = &message{Message: doubt.Text}
			s.Skipped++
		} else {
			one.Error = &message{Message: doubt.Text}
			s.Errors++
		}
		s.Cases = append(s.Cases, one)
	}
}

func writeSuite(name string, suite testSuite) error {
	text, err := xml.MarshalIndent(suite, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return os.WriteFile(name, append([]byte(xml.Header), append(text, '\n')...), 0o600)
}
