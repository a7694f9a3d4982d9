package api

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/test/lab"
)

func TestDiff(t *testing.T) {
	address := lab.Start(t)
	file := filepath.Join(t.TempDir(), "shop.yaml")
	run := func(definition string, args ...string) (exit cli.ExitCode, out, complaints string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(definition), 0o600); err != nil {
			t.Fatal(err)
		}
		var stdout, stderr strings.Builder
		exit = cli.Run(t.Context(), &struct{ API Commands }{}, append(append([]string{"api"}, args...), "--api", address), &stdout, &stderr)
		return exit, stdout.String(), stderr.String()
	}
	const policy = `x-amazon-apigateway-policy: {Version: "2012-10-17", Statement: [{Effect: Allow, Principal: "*", Action: execute-api:Invoke, Resource: execute-api:/*, Condition: {IpAddress: {aws:SourceIp: 10.0.0.0/8}}}]}` + "\n"
	// A request validator, an authorizer and a gateway response get defaults at the import.
	const more = `x-amazon-apigateway-gateway-responses: {THROTTLED: {}}
x-amazon-apigateway-request-validators: {all: {validateRequestBody: true}}
components:
  schemas: {Pet: {type: object}}
  securitySchemes:
    who:
      type: apiKey
      name: Authorization
      in: header
      x-amazon-apigateway-authtype: custom
      x-amazon-apigateway-authorizer: {type: token, authorizerUri: 'arn:aws:apigateway:eu-west-1:lambda:path/2015-03-31/functions/arn:aws:lambda:eu-west-1:123456789012:function:gate/invocations'}
`
	before := shop + "  /a: " + method + "  /b: " + method + more

	if exit, _, said := run(before, "diff", file, "dev"); exit != 2 || !strings.Contains(said, "create it with postern api import") {
		t.Errorf("no API: exit code %d, %s", exit, said)
	}
	if exit, _, said := run(before, "import", file); exit != 0 {
		t.Fatalf("the import failed, want exit code 0: %v", said)
	}
	if exit, out, said := run(before, "diff", file, "dev"); exit != 0 || out != "Nothing would change at the stage dev.\n" || said != "" {
		t.Errorf("the same: exit code %d, %s%s", exit, out, said)
	}
	// The second import assigns new IDs to identical content.
	if exit, out, said := run(before, "import", file); exit != 0 || !strings.HasPrefix(out, "Shop has not changed.") {
		t.Errorf("again: exit code %d, %s%s", exit, out, said)
	}
	if exit, out, _ := run(before, "diff", file, "prod"); exit != 1 || !strings.HasPrefix(out, "The stage prod does not exist yet.\nChanges:\n  GET /a is new\n") || strings.Contains(out, "other") {
		t.Errorf("another stage: exit code %d, %s", exit, out)
	}
	after := shop + "  /a: " + strings.Replace(method, "responses:", "security: [{who: []}], responses:", 1) + "  /c: " + method + more + policy
	exit, out, said := run(after, "diff", file, "dev")
	want := `Changes:
  GET /a: other authorization
  GET /b is gone
  GET /c is new
  other resource policy
Access:
  gained by anyone: GET /c
  lost by anyone: GET /b
  lost by everyone but callers whom the authorizer who admits: GET /a
Resource policy:
  different
`
	// The first policy lets in only those callers about whom the authorizer says nothing.
	const gain = "Lambda authorizer neither allows nor denies"
	if exit != 1 || said != "" || !strings.HasPrefix(out, want) || !strings.Contains(out, "newly denied:") || !strings.Contains(out, gain) {
		t.Errorf("exit code %d\n%s%s\n%s", exit, out, said, cmp.Diff(want, out))
	}
	exit, out, _ = run(after, "diff", file, "dev", "-o", "json")
	var d struct {
		Equal   bool
		Changes []string
		Access  []struct {
			Effect, Who string
			Methods     []string
		}
		Policy struct{ Verdict string }
	}
	if err := json.Unmarshal([]byte(out), &d); err != nil || exit != 1 || d.Equal || len(d.Changes) != 4 || len(d.Access) != 3 || d.Access[0].Effect != "gain" || d.Policy.Verdict != "different" {
		t.Errorf("exit code %d, %v in %s", exit, err, out)
	}
	if exit, _, said := run(shop+"  /a: {get: {security: 1}}", "diff", file, "dev"); exit != 2 || !strings.Contains(said, "shop.yaml:4:") {
		t.Errorf("a mistake: exit code %d, %s", exit, said)
	}
}
