package policy

import (
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/jsonlines"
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
}

// check counts a request, and prints a line if its decision differs from its expectation.
func (e *expectations) check(line int, q *policy.Query, d policy.Decision) {
	switch {
	case q.Expect != "":
		e.stated++
	case d.Effect != policy.Allow:
		e.denied++
	}
	if !q.Expect.Accepts(d.Effect) {
		e.missed++
		cli.Fprintf(e.g.Stderr, "%s:%d: expected %s, but got %s for %s\n", e.file, line, q.Expect, jsonlines.Word(d.Effect), q.Resource)
	}
}

// exit returns the command's exit code. If mustAllow is true, a request without an expectation must be allowed.
func (e *expectations) exit(mustAllow bool, found *mistakes) error {
	switch {
	case e.missed > 0:
		cli.Fprintf(e.g.Stderr, "Failed. The decision differs for %d of %s.\n", e.missed, cli.Counted(e.stated, "expectation"))
		return cli.ExitCouldNot
	case mustAllow && e.denied > 0:
		return cli.ExitCouldNot
	case !mustAllow && e.stated == 0:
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
