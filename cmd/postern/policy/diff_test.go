package policy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const (
	ownAPI    = "arn:aws:execute-api:eu-west-1:111122223333:k3v9x0q2ab"
	otherAPI  = "arn:aws:execute-api:eu-west-1:111122223333:zz11zz22zz"
	ownDomain = "arn:aws:execute-api:eu-west-1:111122223333:/domainnames/a.example+abcd1234"
)

// writePolicies changes to a directory with one file for each policy of the tests.
func writePolicies(t *testing.T) {
	t.Helper()
	policyOf := func(effect, resource, condition string) string {
		return fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [{"Effect": %q, "Principal": "*", "Action": "execute-api:Invoke",
			"Resource": %q, "Condition": {%s}}]}`, effect, resource, condition)
	}
	describedAPI := func(kind, text string) string {
		return fmt.Sprintf(`{"id": "k3v9x0q2ab", "endpointConfiguration": {"types": [%q]}, "policy": %s}`, kind, text)
	}
	short := policyOf("Allow", "execute-api:/*", "")
	own := policyOf("Allow", ownAPI+"/*", "")
	foreign := policyOf("Allow", otherAPI+"/*", "")
	domain := `"domainNameId": "abcd1234", "domainNameArn": "` + strings.Replace(ownDomain, "execute-api", "apigateway", 1) + `"`
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"empty":         "",
		"short":         short,
		"own":           own,
		"foreign":       foreign,
		"quoted":        strconv.Quote(own),
		"prod":          policyOf("Allow", "execute-api:/prod/*", ""),
		"any":           policyOf("Allow", "*", ""),
		"deny":          policyOf("Deny", ownAPI+"/*", ""),
		"vpce":          policyOf("Allow", "*", `"StringEquals": {"aws:SourceVpce": "vpce-0aaaaaaaaaaaaaaa1"}`),
		"anyvpce":       policyOf("Allow", "*", `"Null": {"aws:SourceVpce": "false"}`),
		"undecided":     policyOf("Allow", "*", `"StringLike": {"aws:UserAgent": "a*"}, "NumericLessThan": {"aws:UserAgent": 5}`),
		"api":           describedAPI("PRIVATE", own),
		"apishort":      describedAPI("PRIVATE", short),
		"apiforeign":    describedAPI("PRIVATE", foreign),
		"apinotforeign": describedAPI("PRIVATE", strings.Replace(foreign, "Resource", "NotResource", 1)),
		"private":       describedAPI("PRIVATE", policyOf("Allow", "*", `"Null": {"aws:SourceVpce": "false"}`)),
		"regional":      describedAPI("REGIONAL", policyOf("Allow", "*", "")),
		"bare":          `{"id": "k3v9x0q2ab", "createdDate": 1, "endpointConfiguration": {"types": ["PRIVATE"]}}`,
		"ownvpce":       policyOf("Allow", ownAPI+"/*", `"StringEquals": {"aws:SourceVpce": "vpce-0aaaaaaaaaaaaaaa1"}`),
		"methods":       policyOf("Allow", "execute-api:/*/*/*", ""),
		"expired":       policyOf("Allow", "*", `"DateGreaterThan": {"aws:CurrentTime": "2020-01-01T00:00:00Z"}`),
		"today":         `{"context": {"aws:CurrentTime": "2026-06-17T12:34:56Z"}}`,
		"domain":        "{" + domain + `, "policy": ` + short + "}",
		"baredomain":    "{" + domain + "}",
		"caller":        `{"action": "execute-api:Invoke"}`,
		"request":       `{"resource": "` + otherAPI + `/prod/GET/"}`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDiffAsAGate(t *testing.T) {
	const equal, different, inconclusive = 0, 1, 2
	writePolicies(t)
	none := []string{"NONE"}
	for name, c := range map[string]struct {
		command diffCmd
		want    cli.ExitCode
		// remark is a part of the standard error. Without a remark, an equal pair must print only what was compared.
		remark string
	}{
		"a deployed policy and its source": {diffCmd{Old: "own", New: "short"}, equal, "Only requests to " + ownAPI},
		"a source and the output of AWS":   {diffCmd{Old: "short", New: "api"}, equal, "Only requests to"},
		"a source and a quoted policy":     {diffCmd{Old: "short", New: "quoted"}, equal, "Only requests to"},
		"the old file names the API":       {diffCmd{Old: "apishort", New: "own"}, equal, "Only requests to"},
		"an ARN that may be pasted":        {diffCmd{Old: "short", New: "own"}, inconclusive, "Only the new policy names"},
		"an ARN that is confirmed":         {diffCmd{Old: "short", New: "own", Under: ownAPI}, equal, ""},
		"an ARN that was pasted":           {diffCmd{Old: "short", New: "own", Under: otherAPI}, different, "--kind private"},
		"an example at an invented API":    {diffCmd{Old: "vpce", New: "ownvpce"}, different, "--under arn:"},
		"an example in the past": {
			diffCmd{Old: "expired", New: "any"}, different, `--context FILE with {"context": {"aws:CurrentTime"`,
		},
		"a time after the expiry": {diffCmd{Old: "expired", New: "any", Context: "today"}, equal, ""},
		"what a plain file is compared as": {
			diffCmd{Old: "any", New: "short"}, equal, "as resource policies of a public or private API, for any API.",
		},
		"what a domain name is compared as": {
			diffCmd{Old: "domain", New: "any"}, equal, "of a private domain name, for " + ownDomain + ".",
		},
		"a form that a domain name lacks":    {diffCmd{Old: "domain", New: "prod", kindFlag: kindFlag{"private"}}, different, ""},
		"a domain name in --under":           {diffCmd{Old: "short", New: "methods", Under: ownDomain}, different, ""},
		"a first policy of a domain name":    {diffCmd{Old: "baredomain", New: "domain"}, different, ""},
		"a Deny at a closed domain name":     {diffCmd{Old: "baredomain", New: "deny"}, equal, ""},
		"a request to another API":           {diffCmd{Old: "own", New: "short", Context: "request"}, different, "--kind private"},
		"a statement for another API":        {diffCmd{Old: "apiforeign", New: "apiforeign"}, equal, "can never match"},
		"a statement for all other APIs":     {diffCmd{Old: "apinotforeign", New: "apinotforeign"}, equal, ""},
		"a short form at a known API":        {diffCmd{Old: "apishort", New: "apishort"}, equal, ""},
		"an ARN at an unknown API":           {diffCmd{Old: "foreign", New: "foreign"}, equal, ""},
		"a context without a resource":       {diffCmd{Old: "own", New: "short", Context: "caller"}, equal, "Only requests to"},
		"an endpoint serves all APIs":        {diffCmd{Old: "any", New: "api", kindFlag: kindFlag{"endpoint"}}, different, ""},
		"a stage that stays closed":          {diffCmd{Old: "bare", New: "prod", Under: ownAPI + "/dev/", Authorization: none}, equal, ""},
		"a stage that was closed":            {diffCmd{Old: "prod", New: "bare", Under: ownAPI + "/dev/", Authorization: none}, equal, ""},
		"a statement for the own API":        {diffCmd{Old: "api", New: "api", Under: ownAPI}, equal, ""},
		"a change of another stage":          {diffCmd{Old: "short", New: "prod", Under: ownAPI + "/prod/*/*"}, equal, ""},
		"a change of that stage":             {diffCmd{Old: "short", New: "prod", Under: ownAPI + "/dev/*"}, different, ""},
		"a change of some stage":             {diffCmd{Old: "short", New: "prod"}, different, "--under arn:"},
		"a path without a method":            {diffCmd{Old: "short", New: "prod", Under: ownAPI + "/dev/a/"}, inconclusive, "No request"},
		"an API without statements":          {diffCmd{Old: "own", New: "deny", Under: otherAPI}, inconclusive, "No statement"},
		"an API with only a Deny":            {diffCmd{Old: "deny", New: "deny", Under: ownAPI}, equal, ""},
		"a statement that may never apply":   {diffCmd{Old: "undecided", New: "undecided", Under: ownAPI}, inconclusive, "No statement"},
		"a first policy for an endpoint":     {diffCmd{Old: "empty", New: "vpce"}, different, "taken to be private"},
		"a first policy without one":         {diffCmd{Old: "empty", New: "deny"}, different, "taken to be public"},
		"a first policy of a private API":    {diffCmd{Old: "bare", New: "short"}, different, ""},
		"an API that may be public":          {diffCmd{Old: "anyvpce", New: "any"}, different, ""},
		"an API that is private":             {diffCmd{Old: "private", New: "any"}, equal, ""},
		"an API that the new file describes": {diffCmd{Old: "any", New: "private"}, equal, ""},
		"a private API and its next version": {diffCmd{Old: "private", New: "apishort"}, equal, "stands for any API"},
		"an API that becomes public":         {diffCmd{Old: "private", New: "regional"}, different, ""},
	} {
		var stderr strings.Builder
		var got cli.ExitCode
		c.command.ExitCode = true
		if err := c.command.Run(t.Context(), &cli.Globals{Stdout: io.Discard, Stderr: &stderr}); err != nil && !errors.As(err, &got) {
			t.Fatalf("%s: %v", name, err)
		}
		mustBeSilent := c.want == equal && c.remark == ""
		if got != c.want || !strings.Contains(stderr.String(), c.remark) || mustBeSilent && strings.Count(stderr.String(), "\n") != 1 {
			t.Errorf("%s: got the exit code %d and %q, want %d and %q", name, got, &stderr, c.want, c.remark)
		}
	}
}

// Another resource would leave nothing to compare, or hide the domain name's own.
func TestDomainNameRefusesOtherResources(t *testing.T) {
	writePolicies(t)
	for _, c := range []diffCmd{{New: "domain", Under: ownAPI}, {New: "domain", Context: "request"}, {New: "apishort"}} {
		c.Old = "domain"
		if err := c.Run(t.Context(), &cli.Globals{Stdout: io.Discard, Stderr: io.Discard}); !strings.Contains(fmt.Sprint(err), ownDomain) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestDifferenceIsNoErrorWithoutExitCode(t *testing.T) {
	writePolicies(t)
	var stdout bytes.Buffer
	err := (&diffCmd{Old: "short", New: "prod"}).Run(t.Context(), &cli.Globals{Output: "json", Stdout: &stdout, Stderr: io.Discard})
	if err != nil || !json.Valid(stdout.Bytes()) {
		t.Errorf("got %s, %v; want JSON", &stdout, err)
	}
}

// A flag that --live ignored would make a pass seem to cover other requests than it does.
func TestLiveDiffRefusesOtherSelections(t *testing.T) {
	for _, c := range []diffCmd{{New: "a"}, {Context: "a"}, {Under: ownAPI}, {Anonymous: true}, {Authorization: []string{"NONE"}}} {
		c.Live = "orders/prod"
		if err := c.Run(t.Context(), &cli.Globals{}); !strings.Contains(fmt.Sprint(err), "give only its file") {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// trialServer gives the same result for every policy.
type trialServer struct {
	adminv1.UnimplementedAdminServer
	result *adminv1.TryPolicyResponse
}

func (s trialServer) TryPolicy(_ context.Context, req *adminv1.TryPolicyRequest) (*adminv1.TryPolicyResponse, error) {
	if req.GetTrial().GetPolicy() == "" {
		return nil, errors.New("the policy was not sent")
	}
	return s.result, nil
}

func TestLiveDiffAsAGate(t *testing.T) {
	writePolicies(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	type trial = edgev1.TrialResult
	down := map[string]string{"edge2": "not connected"}
	same := string(must(os.ReadFile("own")))
	narrower := strings.Replace(same, "/*", "/*/GET/*", 1)
	for result, want := range map[*adminv1.TryPolicyResponse]error{
		{DeployedPolicy: same, Result: &trial{Requests: 9}}:                  nil,
		{DeployedPolicy: same, Result: &trial{}, Unreached: down}:            nil,
		{DeployedPolicy: same, Result: &trial{Requests: 9, NewlyRefused: 1}}: cli.ExitCouldNot,
		{DeployedPolicy: narrower, Result: &trial{Requests: 9}}:              cli.ExitCouldNot,
		{IsPrivate: true, Result: &trial{}}:                                  cli.ExitCouldNot,
	} {
		result.StageArn = ownAPI + "/prod/"
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer()
		adminv1.RegisterAdminServer(server, trialServer{result: result})
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
		c := diffCmd{Old: "short", Live: "orders/prod", ExitCode: true}
		c.API = []string{"http://" + listener.Addr().String()}
		if got := c.Run(t.Context(), &cli.Globals{Stdout: io.Discard, Stderr: io.Discard}); !errors.Is(got, want) {
			t.Errorf("%v: got %v, want %v", result, got, want)
		}
	}
}

func TestPrefixOf(t *testing.T) {
	for under, want := range map[string]string{
		ownAPI:                 ownAPI + "/",
		ownAPI + "/prod":       ownAPI + "/prod",
		ownAPI + "/prod/*/*":   ownAPI + "/prod/",
		ownAPI + "/*/GET/":     "",
		ownAPI[:len(ownAPI)-1]: ownAPI[:len(ownAPI)-1],
	} {
		if got, err := prefixOf(under); got != want || (err != nil) != (want == "") {
			t.Errorf("prefixOf(%q) = %q, %v; want %q", under, got, err, want)
		}
	}
}

func TestAuthorizationFlagOverridesTheFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	const deny = `{Effect: Deny, Principal: "*", Action: "execute-api:Invoke", Resource: "*"}`
	for name, statements := range map[string]string{"old": deny, "new": strings.Replace(deny, `"*"}`, `"execute-api:/dev/*"}`, 1)} {
		text := "service: a\nprovider: {resourcePolicy: [" + statements + "]}\nfunctions: {f: {events: [http: GET a]}}"
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, given := range [][]string{nil, {"AWS_IAM"}} {
		c := diffCmd{Old: "old", New: "new", ExitCode: true, Authorization: given}
		if err := c.Run(t.Context(), &cli.Globals{Stdout: io.Discard, Stderr: io.Discard}); (err == nil) != (given == nil) {
			t.Errorf("with the authorization %q, a narrower Deny gives %v", given, err)
		}
	}
}
