package edge

import (
	"net/http/httptest"
	"strings"
	"testing"
)

// An endpoint policy sees a caller whose Authorization header is no signature as anonymous.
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
