package policy

import (
	"context"
	"fmt"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/jsonlines"
	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/junit"
)

// requestFlags describe one request, or name a file of requests.
type requestFlags struct {
	Requests  string   `once:"" env:"POSTERN_REQUESTS,POSTERN_REQUEST" aliases:"request" help:"File with one request, or one per line, in JSON; - is standard input. Also spelled --request." placeholder:"FILE"`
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
	case f.Requests != "" && f.stated():
		return nil, cli.Usagef("--request can't be used together with --principal, --action, --resource or --context")
	case f.Requests != "":
		return loadQueries(in, f.Requests)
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
	otherPolicies
	requestFlags
	JUnit    string `name:"junit" help:"Also write a test case for each request with an expectation to this file as JUnit XML." placeholder:"FILE" type:"path"`
	Batch    bool   `help:"Read a policy and a request from each line of standard input: {\"id\":N,\"policy\":{…},\"request\":{…}}."`
	ExitCode bool   `name:"exit-code" help:"Exit with 1 unless every request is allowed or has its expected decision, and with 2 if a request is one that no edge could see."`
}

// Help is shown by `postern policy eval --help`.
func (evalCmd) Help() string {
	return `Evaluates a policy of an API, endpoint, user or role. The result is allow, explicit-deny or
implicit-deny, with the statement that decides, counted from 0. With --endpoint-policy or --identity-policy, the policies
decide together, and a request with a principal is a signed call of an AWS_IAM method.

Examples:
  postern policy eval policy.json --resource arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/GET/pets -c aws:SourceVpce=vpce-0123456789abcdef0
  postern policy eval policy.json --request requests.jsonl -o json
  postern policy eval api.json --identity-policy role.json --requests tests.jsonl --junit results.xml
  postern policy eval --batch < questions.jsonl > answers.jsonl

The exit code is 1 if a decision differs from the request's "expect", which is allow, deny, explicit-deny or
implicit-deny. With --exit-code, a request without "expect" must be allowed. In both cases, the exit code is 2 instead
of 0 if a request has a warning, such as for a misspelt key.

A file contains one request, or any number with one on each line. A request is a JSON object, in which only resource
is required:

  {"principal": "ARN", "action": "execute-api:Invoke", "resource": "ARN", "account": "…",
   "context": {"KEY": "VALUE" or ["VALUE"]}, "expect": "allow", "name": "…"}

--batch prints one line for each input line, in the same order: {"id":N,"decision":"…","statement":I} or
{"id":N,"error":"…"}. Only --batch evaluates a policy that cannot be saved, and it then adds the member problem.`
}

// evalJSON is the decision on one request. Requests are numbered from 0 in their file.
type evalJSON struct {
	Request  int    `json:"request"`
	Name     string `json:"name,omitempty"`
	Decision string `json:"decision"`
	// Policy is the kind of policy that has decided. It is empty if there is only one policy.
	Policy    string `json:"policy,omitempty"`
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
	if err := c.Refused(); err != nil {
		return err
	}
	return c.withInputs(g, func(in *inputs) error { return c.run(ctx, in) })
}

// Refused is also called by cli.Run if the arguments are invalid. It overwrites the JUnit file, so that no earlier result remains.
func (c *evalCmd) Refused() error {
	if c.JUnit == "" {
		return nil
	}
	return junit.Write(c.JUnit, junit.Unfinished("policy eval"))
}

func (c *evalCmd) run(ctx context.Context, in *inputs) error {
	g := in.Globals
	if err := c.take(); err != nil {
		return err
	}
	if c.Batch {
		if c.Policy != "" || c.ExitCode || c.Requests != "" || c.stated() || len(c.Var) > 0 || c.combines() || c.JUnit != "" {
			return cli.Usagef("--batch reads policies and requests from standard input, and can't be used together with other flags")
		}
		return jsonlines.Run(ctx, textfile.NewReader(g.Stdin), g.Stdout)
	}
	if c.Policy == "" {
		return cli.Usagef("policy eval: a file with a policy or --batch must be given")
	}
	if err := once(append([]string{c.Policy, c.Requests, c.EndpointPolicy}, c.IdentityPolicy...)...); err != nil {
		return err
	}
	judge, err := c.loadJudge(in)
	if err != nil {
		return err
	}
	found := newMistakes(g, c.Requests, judge.documents...)
	expected := expectations{g: g, file: c.Requests, placeholders: judge.placeholders, junit: c.JUnit, mustAllow: c.ExitCode}
	answer := func(position, line int, q *policy.Query, d policy.Decision) string {
		decided := judge.complete(q, d)
		expected.check(line, q, decided.Effect)
		return decided.describe(g, position, q, found.check(position, q))
	}
	if c.Requests != "" && !c.stated() {
		err = c.replay(ctx, in, judge.main, answer)
	} else {
		err = c.evalFlags(in, judge.main, answer)
	}
	if err != nil {
		return err
	}
	return expected.finish(found)
}

// answerer returns the line of output for a request, given the decision of the main policy.
type answerer func(position, line int, q *policy.Query, d policy.Decision) string

// evalFlags evaluates the request that the flags describe.
func (c *evalCmd) evalFlags(in *inputs, program *policy.Program, answer answerer) error {
	queries, err := c.queries(in)
	if err != nil {
		return err
	}
	r, err := queries[0].Request()
	if err != nil {
		return cli.Usagef("%w", err)
	}
	cli.Raw(in.Stdout, answer(0, 0, queries[0], program.Eval(r))+"\n")
	return nil
}

// replay evaluates the requests of a file, which may be larger than memory.
func (c *evalCmd) replay(ctx context.Context, in *inputs, program *policy.Program, answer answerer) error {
	file, closeFile, err := in.open(c.Requests)
	if err != nil {
		return err
	}
	defer closeFile()
	lines, firstLines, err := requestLines(in.filled(file))
	if err != nil {
		return fmt.Errorf("%s: %w", c.Requests, err)
	}
	totals, err := jsonlines.ReplayLines(ctx, program, lines, in.Stdout, func(position, line int, q *policy.Query, d policy.Decision) string {
		if firstLines != nil {
			line = firstLines[position]
		}
		return answer(position, line, q, d)
	})
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", c.Requests, err)
	case totals.Requests == 0:
		return fmt.Errorf("%s: contains no request", c.Requests)
	}
	return nil
}

// inFile adds the position of a request in its file to an error. Without a
// file, the request comes from the flags, so the error is a usage error.
func inFile(file string, i int, err error) error {
	if file == "" {
		return cli.Usagef("%w", err)
	}
	return fmt.Errorf("%s: request %d: %w", file, i, err)
}

// ActsAsGate reports whether the exit code is the command's result.
func (c *evalCmd) ActsAsGate() bool { return c.ExitCode }
