package policy

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// outcomeOf runs a command, and returns everything that it prints.
func outcomeOf(run func(g *cli.Globals) error) (string, error) {
	var out strings.Builder
	err := run(&cli.Globals{Stdout: &out, Stderr: &out})
	return out.String(), err
}

func TestEvalCombinesPolicies(t *testing.T) {
	const stage = "arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod"
	request := func(name, verb, expect string) string {
		return fmt.Sprintf(`{"name": %q, "expect": %q, "principal": "arn:aws:iam::444455556666:role/reader", "resource": "%s/%s/a"}`+"\n",
			name, expect, stage, verb)
	}
	c := evalCmd{JUnit: writeFile(t, "results.xml", "")}
	c.Policy = writeFile(t, "api", `{"Version": "2012-10-17", "Statement": {"Effect": "Allow",
		"Principal": {"AWS": "arn:aws:iam::444455556666:root"}, "Action": "execute-api:Invoke", "Resource": "execute-api:/*"}}`)
	c.IdentityPolicy = []string{writeFile(t, "role", `{"Version": "2012-10-17",
		"Statement": {"Effect": "Allow", "Action": "execute-api:Invoke", "Resource": "`+stage+`/GET/*"}}`)}
	for expect, want := range map[string]error{"deny": nil, "allow": cli.ExitCouldNot} {
		c.Requests = writeFile(t, "tests", request("reads", "GET", "allow")+request("deletes", "DELETE", expect))
		out, err := outcomeOf(func(g *cli.Globals) error { return c.Run(t.Context(), g) })
		if !errors.Is(err, want) || !strings.Contains(out, "deletes: implicit-deny: no statement applies in the identity-based policy") {
			t.Errorf("expecting %s: got %v, want %v\n%s", expect, err, want, out)
		}
		results := string(must(os.ReadFile(c.JUnit)))
		if !strings.Contains(results, `name="reads"`) || strings.Contains(results, "<failure") != (want != nil) {
			t.Errorf("expecting %s: got the JUnit file\n%s", expect, results)
		}
	}
}

func TestDiffOfServerlessReferences(t *testing.T) {
	const service = `service: stock
custom: {office: [192.0.2.0/24], callers: {test: aws_iam, live: aws_iam}, loop: [{a: "${self:custom.loop}"}]}
provider:
  name: aws
  runtime: nodejs20.x
  apiGateway:
    resourcePolicy:
    - {Effect: Allow, Principal: '*', Action: 'execute-api:Invoke', Resource: 'execute-api:/*',
       Condition: {IpAddress: {aws:SourceIp: "${self:custom.office}"}}}
functions:
  stock: {handler: h.stock, events: [{http: {path: stock, method: get, authorizer: "${self:custom.callers.${sls:stage}}"}}]}
resources:
- ${file(alarms.yml)}
`
	const methodsElsewhere = `{handler: h.stock, events: "${file(events.yml)}"}`
	included := service[:strings.Index(service, "{handler")] + methodsElsewhere
	for name, test := range map[string]struct {
		old, from, to string
		want          error
		says          string
	}{
		"a new runtime":            {service, "nodejs20", "nodejs22", nil, "which was not examined"},
		"a wider list of sources":  {service, "192.0.2.0/24", "0.0.0.0/0", cli.ExitCouldNot, "newly allowed"},
		"another authorizer":       {service, "live: aws_iam", "live: null", cli.ExitUnknown, "custom.callers"},
		"another included file":    {service, "alarms.yml", "methods.yml", cli.ExitUnknown, "serverless print`."},
		"events in their own file": {included, "nodejs20", "nodejs22", cli.ExitUnknown, "serverless print`."},
	} {
		c := diffCmd{Old: writeFile(t, "old", test.old), New: writeFile(t, "new", strings.Replace(test.old, test.from, test.to, 1)),
			ExitCode: true}
		out, err := outcomeOf(func(g *cli.Globals) error { return c.Run(t.Context(), g) })
		if !errors.Is(err, test.want) || !strings.Contains(out, test.says) {
			t.Errorf("%s: got %v, want %v and %q\n%s", name, err, test.want, test.says, out)
		}
	}
	looping := writeFile(t, "loop", strings.Replace(service, "custom.office}", "custom.loop}", 1))
	for says, c := range map[string]diffCmd{
		"refers to itself":         {Old: looping, New: looping},
		"stand in for an included": {Old: looping, New: looping, varFlag: varFlag{Var: []string{"file(events.yml)={}"}}},
	} {
		if _, err := outcomeOf(func(g *cli.Globals) error { return c.Run(t.Context(), g) }); !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("got %v, want an error with %q", err, says)
		}
	}
}
