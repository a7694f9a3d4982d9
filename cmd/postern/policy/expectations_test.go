package policy

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
)

func TestExpectations(t *testing.T) {
	const text = `{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "execute-api:/*/GET/*"},
		{"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "execute-api:/*/DELETE/*"}]}`
	request := func(method, rest string) string {
		return fmt.Sprintf(`{"resource": "arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/%s/a"%s}`, method, rest)
	}
	expect := func(method, decision string) string { return request(method, `, "expect": "`+decision+`"`) }
	right := expect("GET", "allow")
	wrong := expect("PUT", "allow")
	for _, c := range []struct {
		requests  string
		mustAllow bool
		exit      error
		stderr    string
	}{
		{requests: request("PUT", "")},
		{requests: request("PUT", "") + "\n" + right, mustAllow: true, exit: cli.ExitCouldNot},
		{requests: expect("PUT", "deny") + "\n" + expect("DELETE", "deny"), mustAllow: true, stderr: "Passed."},
		{requests: expect("PUT", "implicit-deny") + "\n" + expect("DELETE", "explicit-deny"), stderr: "as expected for 2 requests"},
		{requests: expect("PUT", "explicit-deny"), exit: cli.ExitCouldNot, stderr: ":1: expected explicit-deny, but got implicit-deny"},
		{requests: expect("DELETE", "implicit-deny"), exit: cli.ExitCouldNot, stderr: "but got explicit-deny"},
		{requests: expect("GET", "deny"), exit: cli.ExitCouldNot, stderr: "but got allow"},
		{requests: "\r\n" + right + "\r\n\r\n" + wrong, exit: cli.ExitCouldNot, stderr: ":4: expected allow"},
		{requests: "[" + right + "," + wrong + "]", exit: cli.ExitCouldNot, stderr: ":1: expected allow"},
		{requests: strings.ReplaceAll("[\n"+right+","+right+",\n"+wrong+"]", `", "`, "\",\n\""), exit: cli.ExitCouldNot, stderr: ":5: expected"},
		{requests: request("PUT", `, "expect": "deny", "context": {"aws:SorceVpce": "a"}`), exit: cli.ExitUnknown, stderr: "No edge could see"},
	} {
		command := evalCmd{ExitCode: c.mustAllow}
		command.File = writeFile(t, "policy.json", text)
		command.Requests = writeFile(t, "requests.jsonl", c.requests)
		var stdout, stderr strings.Builder
		err := command.Run(t.Context(), &cli.Globals{Stdout: &stdout, Stderr: &stderr})
		if !errors.Is(err, c.exit) || !strings.Contains(stderr.String(), c.stderr) {
			t.Errorf("got %v and %q, want %v and %q for\n%s", err, stderr.String(), c.exit, c.stderr, c.requests)
		}
	}
	command := evalCmd{}
	command.File = writeFile(t, "policy.json", text)
	command.Requests = writeFile(t, "requests.jsonl", expect("GET", "allowed"))
	if err := command.Run(t.Context(), &cli.Globals{}); err == nil || !strings.Contains(err.Error(), "must be allow, deny") {
		t.Errorf("got %v for a misspelt expectation", err)
	}
}
