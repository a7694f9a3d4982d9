package policy

import (
	"cmp"
	"fmt"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/jsonlines"
	"github.com/posternhq/postern/internal/junit"
)

// expectations compares the decisions on a file's requests with those that the file expects.
type expectations struct {
	g    *cli.Globals
	file string
	// placeholders lists the placeholders that the policy still contains.
	placeholders []string
	// stated counts the requests that have an expectation, and missed counts the requests whose decision differs from it.
	stated, missed int
	// denied counts the denied requests that have no expectation.
	denied int
	// mustAllow is true if a request without an expectation must be allowed.
	mustAllow bool
	// junit names the file for suite, or is empty.
	junit string
	suite junit.Suite
}

// check counts a request, and prints a line if its decision differs from its expectation.
func (e *expectations) check(line int, q *policy.Query, effect policy.Effect) {
	expected := q.Expect
	switch {
	case expected != "":
		e.stated++
	case effect != policy.Allow:
		e.denied++
	}
	if expected == "" && e.mustAllow {
		expected = "allow"
	}
	var failure *junit.Message
	if !expected.Accepts(effect) {
		failure = &junit.Message{Message: fmt.Sprintf("expected %s, but got %s for %s", expected, jsonlines.Word(effect),
			cmp.Or(q.Name, q.Resource))}
	}
	if failure != nil && q.Expect != "" {
		e.missed++
		cli.Fprintf(e.g.Stderr, "%s:%d: %s\n", e.file, line, failure.Message)
	}
	if e.junit != "" && expected != "" {
		e.suite.Add(junit.Case{Name: cmp.Or(q.Name, fmt.Sprintf("line %d: %s", line, q.Resource)), Class: e.file, Failure: failure})
	}
}

// finish writes the JUnit file, and returns the command's exit code.
func (e *expectations) finish(found *mistakes) error {
	exit := e.exit(found)
	if e.junit == "" {
		return exit
	}
	e.suite.Name = "policy eval"
	switch {
	case e.suite.Tests == 0:
		e.suite.Add(junit.Case{Name: "a request has an expectation", Class: "run",
			Skipped: &junit.Message{Message: `Add "expect" to the requests.`}})
	case exit != nil && e.suite.Failures == 0:
		e.suite.Add(junit.Case{Name: "the result is conclusive", Class: "run",
			Error: &junit.Message{Message: "The command's output says why it is not."}})
	}
	return cmp.Or(junit.Write(e.junit, e.suite), exit)
}

func (e *expectations) exit(found *mistakes) error {
	switch {
	case e.missed > 0:
		cli.Fprintf(e.g.Stderr, "Failed. The decision differs for %d of %s.\n", e.missed, cli.Counted(e.stated, "expectation"))
		return cli.ExitCouldNot
	case e.mustAllow && e.denied > 0:
		return cli.ExitCouldNot
	case !e.mustAllow && e.stated == 0:
		return nil
	case e.stated > 0 && len(e.placeholders) > 0:
		cli.Fprintf(e.g.Stderr, "Inconclusive. The policy is not complete; %s\n", askForValues(e.placeholders))
		return cli.ExitUnknown
	}
	err := found.exit()
	if err == nil && e.stated > 0 && e.g.Output != "json" {
		cli.Fprintf(e.g.Stderr, "Passed. The decision is as expected for %s.\n", cli.Counted(e.stated, "request"))
	}
	return err
}
