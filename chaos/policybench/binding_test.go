package policybench

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

const boundAPI = "arn:aws:execute-api:us-west-2:123456789012:abcde12345/"

// boundSubject returns a subject without requests, whose policy allows nearly every request.
func boundSubject(t *testing.T, bind ...string) *subject {
	t.Helper()
	text := []byte(`{"Statement":[{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"},
		{"Effect":"Deny","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*",
		"Condition":{"StringLike":{"aws:UserAgent":"*bot*"}}}]}`)
	doc, err := policy.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	binding, err := ParseBinding(bind)
	if err != nil {
		t.Fatal(err)
	}
	return &subject{main: &Policy{text: text, doc: doc}, known: binding.known}
}

// TestBindMustMatchRequests uses contradictions that do not change the decision.
func TestBindMustMatchRequests(t *testing.T) {
	context := map[string]policy.Values{"aws:useragent": {"Mozilla"}, "aws:PrincipalTag/team": {"a"}}
	for bind, want := range map[string]string{
		"aws:UserAgent=Mozilla":          "",
		"aws:Referer":                    "",
		"action=execute-api:invoke":      "",
		"resource=" + boundAPI + "prod/": "",
		"aws:UserAgent=curl":             `is "Mozilla", not "curl"`,
		"aws:UserAgent":                  `is "Mozilla", not absent`,
		"aws:SourceVpce=vpce-1":          `is absent, not "vpce-1"`,
		"action=execute-api:Other":       "its action",
		"resource=" + boundAPI + "test/": "does not begin with",
		"anonymous":                      "aws:principaltag/team",
	} {
		s := boundSubject(t, bind)
		s.queries = []*policy.Query{{Resource: boundAPI + "prod/GET/pets", Context: context}}
		err := s.examine("requests")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("--bind %s: got the error %v, want %q", bind, err, want)
		}
	}
}

func TestGeneratedRequestsFollowBind(t *testing.T) {
	for _, bind := range [][]string{
		{"resource=" + boundAPI + "test/", "anonymous", "action=execute-api:Invoke"},
		{"aws:useragent=curl", "aws:SourceVpce=vpce-1", "aws:SourceIp", "aws:VpcSourceIp=10.0.0.1"},
	} {
		s := boundSubject(t, bind...)
		queries, _, err := reach(t.Context(), s.main, Binding{values: bind, known: s.known}.searchOptions())
		if err != nil || len(queries) == 0 {
			t.Fatalf("--bind %v: got %d requests and the error %v, want some requests", bind, len(queries), err)
		}
		s.queries = queries
		if err := s.examine(""); err != nil {
			t.Errorf("--bind %v: got the error %v, want requests with these values", bind, err)
		}
	}
}
