package edge

import (
	"net/http/httptest"
	"strings"
	"testing"
)

// An endpoint policy treats a caller as anonymous if the Authorization header is not a signature.
func TestEndpointPolicyOfOtherTokens(t *testing.T) {
	const bobOnly = `{"AWS":"arn:aws:iam::` + account + `:user/bob"}`
	for _, c := range []struct {
		name, header, principal string
		status                  int
		body                    string
	}{
		{"bearer token", "Bearer abc", `"*"`, 201, "mock"},
		{"password", "Basic YTpi", `"*"`, 201, "mock"},
		{"bearer token where only bob may pass", "Bearer abc", bobOnly, 403, "User: anonymous"},
		{"incomplete signature", "AWS4-HMAC-SHA256 Credential=x", `"*"`, 403, "Authorization header"},
	} {
		w := newWorld()
		w.vpces[0].Policy = document("Allow", c.principal)
		r := httptest.NewRequestWithContext(t.Context(), "POST", petsURL, nil)
		r.Header.Set("Authorization", c.header)
		if res := serveFrom(w.edge(t), viaA, r); res.Code != c.status || !strings.Contains(res.Body.String(), c.body) {
			t.Errorf("%s: got %d %s, want %d with %q", c.name, res.Code, res.Body, c.status, c.body)
		}
	}
}

// Calls carry the account and region of their API, and signed calls state that they are not made by a
// service.
func TestGlobalConditionKeys(t *testing.T) {
	for _, c := range []struct {
		key, value        string
		anonymous, signed int
	}{
		{"aws:ResourceAccount", account, 201, 201},
		{"aws:ResourceAccount", "444455556666", 403, 403},
		{"aws:RequestedRegion", region, 201, 201},
		{"aws:RequestedRegion", "eu-west-1", 403, 403},
		{"aws:PrincipalIsAWSService", "false", 403, 201},
		{"aws:ViaAWSService", "false", 403, 201},
	} {
		w := newWorld()
		bob := w.user("444455556666", "bob")
		w.vpces[0].Policy = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"*",` +
			`"Condition":{"StringEquals":{"` + c.key + `":"` + c.value + `"}}}}`
		e := w.edge(t)
		anonymous := serveFrom(e, viaA, httptest.NewRequestWithContext(t.Context(), "POST", petsURL, nil)).Code
		signed := serveFrom(e, viaA, bob.request(t, "POST", petsURL, "")).Code
		if anonymous != c.anonymous || signed != c.signed {
			t.Errorf("%+v: the anonymous call got %d, the signed one %d", c, anonymous, signed)
		}
	}
}
