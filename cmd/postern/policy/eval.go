package policy

import (
	"context"
	"fmt"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/jsonlines"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/file/textfile"
)

// requestFlags describe one request, or name a file of requests.
type requestFlags struct {
	Request   string   `once:"" aliases:"requests" help:"File with one request, or one per line, in JSON; - is standard input." placeholder:"FILE"`
	Principal string   `once:"" help:"ARN of the caller: a user, role, role session, federated user or account root. Service:NAME or Federated:NAME is a service or an identity provider. The caller is anonymous by default." placeholder:"ARN"`
	Action    string   `help:"Requested action; execute-api:Invoke by default." placeholder:"SERVICE:NAME"`
	Resource  string   `once:"" help:"ARN of the called method: arn:aws:execute-api:REGION:ACCOUNT:API/STAGE/METHOD/PATH." placeholder:"ARN"`
	Context   []string `short:"c" sep:"none" help:"Condition key with its value, such as aws:SourceVpce=vpce-1. Repeatable; a repeated key holds a list." placeholder:"KEY=VALUE"`
}

// stated reports whether any flag that describes a request is given.
func (f *requestFlags) stated() bool {
	return f.Principal != "" || f.Action != "" || f.Resource != "" || len(f.Context) > 0
}

// queries returns the requests that the flags describe or name.
func (f *requestFlags) queries(in *inputs) ([]*policy.Query, error) {
	switch {
	case f.Request != "" && f.stated():
		return nil, cli.Usagef("--request can't be used together with --principal, --action, --resource or --context")
	case f.Request != "":
		return loadQueries(in, f.Request)
	case f.Resource == "":
		return nil, cli.Usagef("one of --request FILE and --resource ARN must be given")
	}
	q := &policy.Query{Principal: f.Principal, Action: f.Action, Resource: f.Resource, Context: map[string]policy.Values{}}
	// Condition keys are case-insensitive, so spelled maps each lower-case key to its first spelling, under
	// which all its values are collected.
	spelled := map[string]string{}
	for _, kv := range f.Context {
		key, value, ok := strings.Cut(kv, "=")
		if !ok || key == "" {
			return nil, cli.Usagef("--context %q: must be KEY=VALUE", kv)
		}
		if first, again := spelled[strings.ToLower(key)]; again {
			key = first
		} else {
			spelled[strings.ToLower(key)] = key
		}
		q.Context[key] = append(q.Context[key], value)
	}
	return []*policy.Query{q}, nil
}

type evalCmd struct {
	policyFlag
	kindFlag
	varFlag
	requestFlags
	Batch    bool `help:"Read a policy and a request from each line of standard input: {\"id\":N,\"policy\":{…},\"request\":{…}}."`
	ExitCode bool `name:"exit-code" help:"Exit with 1 unless every request is allowed or has its expected decision, and with 2 if a request is one that no edge could see."`
}

// Help is shown by `postern policy eval --help`.
func (evalCmd) Help() string {
	return `Evaluates a single policy of an API, endpoint, user or role. The result is allow, explicit-deny or
implicit-deny, with the statement that decides, counted from 0.

Examples:
  postern policy eval policy.json --resource arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/GET/pets -c aws:SourceVpce=vpce-0123456789abcdef0
  postern policy eval policy.json --request requests.jsonl -o json
  postern policy eval --batch < questions.jsonl > answers.jsonl

The exit code is 1 if a decision differs from the request's "expect", which is allow, deny, explicit-deny or
implicit-deny. With --exit-code, a request without "expect" must be allowed. In both cases, the exit code is 2 instead
of 0 if a request has a warning, such as for a misspelt key.

A file contains one request, or any number with one on each line. A request is a JSON object, in which only resource
is required:

  {"principal": "ARN", "action": "execute-api:Invoke", "resource": "ARN", "account": "…",
   "context": {"KEY": "VALUE" or ["VALUE"]}, "expect": "allow"}

--batch prints one line for each input line, in the same order: {"id":N,"decision":"…","statement":I} or
{"id":N,"error":"…"}. Only --batch evaluates a policy that cannot be saved, and it then adds the member problem.`
}

// evalJSON is the decision on one request. Requests are numbered from 0 in their file.
type evalJSON struct {
	Request   int    `json:"request"`
	Decision  string `json:"decision"`
	Statement *int   `json:"statement,omitempty"`
	Sid       string `json:"sid,omitempty"`
	Delegated bool   `json:"delegated,omitempty"`
	// Expect is the request's expectation, and Unexpected is true if the decision differs from it.
	Expect     policy.Expectation `json:"expect,omitempty"`
	Unexpected bool               `json:"unexpected,omitempty"`
	// Warnings lists the reasons why no edge could see the request.
	Warnings []string `json:"warnings,omitempty"`
}

func (c *evalCmd) Run(ctx context.Context, g *cli.Globals) error {
	return c.withInputs(g, func(in *inputs) error { return c.run(ctx, in) })
}

func (c *evalCmd) run(ctx context.Context, in *inputs) error {
	g := in.Globals
	if err := c.take(); err != nil {
		return err
	}
	if c.Batch {
		if c.Policy != "" || c.ExitCode || c.Request != "" || c.stated() || len(c.Var) > 0 {
			return cli.Usagef("--batch reads policies and requests from standard input, and can't be used together with other flags")
		}
		return jsonlines.Run(ctx, textfile.NewReader(g.Stdin), g.Stdout)
	}
	if c.Policy == "" {
		return cli.Usagef("policy eval: a file with a policy or --batch must be given")
	}
	if err := once(c.Policy, c.Request); err != nil {
		return err
	}
	program, placeholders, err := c.load(in, c.Policy)
	if err != nil {
		return err
	}
	if c.Request != "" && !c.stated() {
		return c.replay(ctx, in, program, placeholders)
	}
	queries, err := c.queries(in)
	if err != nil {
		return err
	}
	r, err := queries[0].Request()
	if err != nil {
		return cli.Usagef("%w", err)
	}
	d := program.Eval(r)
	found := newMistakes(g, "", program.Document())
	cli.Raw(g.Stdout, decisionText(g, program.Document(), found)(0, queries[0], d)+"\n")
	var expected expectations
	expected.check(0, queries[0], d)
	return expected.exit(c.ExitCode, found)
}

// replay evaluates the requests of a file, which may be larger than memory.
func (c *evalCmd) replay(ctx context.Context, in *inputs, program *policy.Program, placeholders []string) error {
	g := in.Globals
	file, closeFile, err := in.open(c.Request)
	if err != nil {
		return err
	}
	defer closeFile()
	lines, firstLines, err := requestLines(in.filled(file))
	if err != nil {
		return fmt.Errorf("%s: %w", c.Request, err)
	}
	found := newMistakes(g, c.Request, program.Document())
	expected := expectations{g: g, file: c.Request, placeholders: placeholders}
	describe := decisionText(g, program.Document(), found)
	answer := func(position, line int, q *policy.Query, d policy.Decision) string {
		if firstLines != nil {
			line = firstLines[position]
		}
		expected.check(line, q, d)
		return describe(position, q, d)
	}
	totals, err := jsonlines.ReplayLines(ctx, program, lines, g.Stdout, answer)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", c.Request, err)
	case totals.Requests == 0:
		return fmt.Errorf("%s: contains no request", c.Request)
	}
	return expected.exit(c.ExitCode, found)
}

// inFile adds the position of a request in its file to an error. Without a
// file, the request comes from the flags, so the error is a usage error.
func inFile(file string, i int, err error) error {
	if file == "" {
		return cli.Usagef("%w", err)
	}
	return fmt.Errorf("%s: request %d: %w", file, i, err)
}

// decisionText returns a function that checks a request for mistakes, and formats the policy's decision on it.
func decisionText(g *cli.Globals, doc *policy.Document, found *mistakes) func(int, *policy.Query, policy.Decision) string {
	if g.Output == "json" {
		return func(position int, q *policy.Query, d policy.Decision) string {
			answer := evalJSON{Request: position, Decision: jsonlines.Word(d.Effect), Delegated: d.Delegated}
			answer.Expect = q.Expect
			answer.Unexpected = !q.Expect.Accepts(d.Effect)
			answer.Warnings = found.check(position, q)
			if d.Statement >= 0 {
				answer.Statement, answer.Sid = &d.Statement, doc.Sid(d.Statement)
			}
			var b strings.Builder
			cli.JSON(&b, answer)
			return strings.TrimSuffix(b.String(), "\n")
		}
	}
	return func(position int, q *policy.Query, d policy.Decision) string {
		found.check(position, q)
		text := jsonlines.Word(d.Effect)
		if d.Statement >= 0 {
			text += " by " + wording.Statement(d.Statement, doc.Sid(d.Statement))
		} else {
			text += ": no statement applies"
		}
		if d.Delegated {
			text += ", which names the caller's account: the caller's own policies must also allow the call"
		}
		return cli.Quoted(text)
	}
}

// ActsAsGate reports whether the exit code is the command's result.
func (c *evalCmd) ActsAsGate() bool { return c.ExitCode }
