package policy

import (
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/evidence"
)

// maxWarned limits the requests whose mistakes are printed, because every line of a log may have the same mistake.
const maxWarned = 20

// mistakes warns about requests that no edge could see, and counts them.
type mistakes struct {
	g       *cli.Globals
	checker *policy.QueryChecker
	// file is the name of the file with the requests. It is empty if flags describe the request.
	file       string
	impossible int
}

func newMistakes(g *cli.Globals, file string, docs ...*policy.Document) *mistakes {
	return &mistakes{g: g, checker: policy.NewQueryChecker(docs...), file: file}
}

// check warns about the mistakes of the request at a position in the file, and returns them.
func (m *mistakes) check(position int, q *policy.Query) []string {
	messages := m.checker.Check(q)
	m.warn(position, messages)
	return messages
}

func (m *mistakes) warn(position int, messages []string) {
	if len(messages) == 0 {
		return
	}
	m.impossible++
	switch {
	case m.impossible == maxWarned+1:
		cli.Fprintf(m.g.Stderr, "warning: %s: more requests have errors, which are not listed\n", m.file)
	case m.impossible <= maxWarned:
		for _, message := range messages {
			if m.file == "" {
				cli.Fprintf(m.g.Stderr, "warning: %s\n", message)
			} else {
				cli.Fprintf(m.g.Stderr, "warning: %s: request %d: %s\n", m.file, position, message)
			}
		}
	}
}

// require adds the requirement that all checked requests are possible.
func (m *mistakes) require(result *evidence.Result) {
	possible := result.Require("An edge could see every request").Routine()
	if m.impossible > 0 {
		possible.Miss("No edge could see %s; correct the errors that the warnings name.", cli.Counted(m.impossible, "request"))
		result.Exclude("Real requests have other values than those with a warning, and may match a Deny that these requests have missed.")
		return
	}
	possible.Observe("")
}

// exit ends a command with --exit-code whose own check has passed. If a request was impossible, that pass proves
// nothing. The evidence then goes to standard error, because programs read standard output as one result per request.
func (m *mistakes) exit() error {
	var result evidence.Result
	m.require(&result)
	return exitUnlessObserved(m.g, result)
}

// exitUnlessObserved prints a result to standard error and returns its exit code, unless the result is a pass.
func exitUnlessObserved(g *cli.Globals, result evidence.Result) error {
	if result.Status() == evidence.Observed {
		return nil
	}
	if g.Output == "json" {
		cli.JSON(g.Stderr, map[string]evidence.Result{"evidence": result})
	} else {
		cli.PrintEvidence(g.Stderr, result)
	}
	return cli.ExitCodeOf(result)
}
