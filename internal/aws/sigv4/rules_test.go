package sigv4

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const (
	testScope = "20260102/us-west-2/execute-api/aws4_request"
	testStamp = "20260102T030405Z"
)

// signatureOf follows "Create a signed AWS API request" in the IAM User Guide, without the code of this package.
func signatureOf(canonical string) string {
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", testStamp, testScope, sha256.Sum256([]byte(canonical)))
	key := []byte("AWS4secret")
	for _, part := range append(strings.Split(testScope, "/"), toSign) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(part))
		key = h.Sum(nil)
	}
	return fmt.Sprintf("%x", key)
}

// Each row sends a request with a correct signature of a canonical request, which may or may not be the request's own.
func TestCanonicalRequests(t *testing.T) {
	const differs = "does not match the signature you provided"
	key := DeriveKey("secret", "20260102", "us-west-2", "execute-api")
	for _, tt := range []struct {
		name     string
		verifier Verifier
		target   string
		header   http.Header
		// These are the parts of the canonical request. By default, it has the path /, the host and an empty body.
		path, query, headers, names, payload string
		suffix                               string
		refusal                              string
	}{
		{name: "a URL without a path", target: "http://example.com"},
		{name: "a normalized path", target: "/a/../b", path: "/b"},
		{name: "another route", verifier: Verifier{Routed: true}, target: "/a/../b", path: "/b", refusal: differs},
		{name: "a path is escaped twice", target: "/a%20b", path: "/a%2520b"},
		{name: "S3 escapes once", verifier: Verifier{Stored: true}, target: "/a%20b", path: "/a%20b", payload: Unsigned},
		{name: "S3's error has its payload", verifier: Verifier{Stored: true}, refusal: "\nUNSIGNED-PAYLOAD'"},
		{name: "an unsigned body's error", header: http.Header{"X-Amz-Content-Sha256": {Unsigned}}, refusal: "\nUNSIGNED-PAYLOAD'"},
		{name: "an empty parameter", target: "/?a=1&&b=2", query: "a=1&b=2"},
		{name: "a plus is a space", target: "/?a=b+c", query: "a=b%20c"},
		{name: "percent signs without an escape", target: "/?a=%g1%1g%:1%1", query: "a=%25g1%251g%25%3A1%251"},
		{name: "an added X-Amz-Signature", target: "/?X-Amz-Signature=1", refusal: differs},
		{name: "digits after the signature", suffix: "00", refusal: differs},
		{name: "a name with digits", header: http.Header{"X-1-~": {"b"}}, headers: "host:example.com\nx-1-~:b", names: "host;x-1-~"},
		{name: "unsorted names", header: http.Header{"A": {"b"}}, headers: "host:example.com\na:b", names: "host;a", refusal: differs},
		{name: "no host", header: http.Header{"A": {"b"}}, headers: "a:b", names: "a", refusal: "'Host' or ':authority' must be"},
	} {
		names := cmp.Or(tt.names, "host")
		canonical := strings.Join([]string{
			"GET", cmp.Or(tt.path, "/"), tt.query, cmp.Or(tt.headers, "host:example.com"), "", names,
			cmp.Or(tt.payload, fmt.Sprintf("%x", Empty)),
		}, "\n")
		r := httptest.NewRequest(http.MethodGet, cmp.Or(tt.target, "/"), nil)
		if tt.header != nil {
			r.Header = tt.header
		}
		r.Header.Set("Date", "Fri, 02 Jan 2026 03:04:05 GMT")
		r.Header.Set("Authorization",
			Algorithm+" Credential=K/"+testScope+", SignedHeaders="+names+", Signature="+signatureOf(canonical)+tt.suffix)
		if _, err := tt.verifier.Parse(r); err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		checkRefusal(t, tt.name, tt.verifier.Verify(r, &key, Empty), tt.refusal)
	}
}

// checkRefusal expects an error that contains a text, or no error if the text is empty.
func checkRefusal(t *testing.T, name string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", name, err, want)
	}
}

const presignedQuery = "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=K%2F20260102%2Fus-west-2%2Fexecute-api%2Faws4_request" +
	"&X-Amz-Date=" + testStamp + "&X-Amz-Expires=60&X-Amz-SignedHeaders=host"

func TestPresignedParameters(t *testing.T) {
	const badDate = "Date must be in ISO-8601"
	for _, tt := range []struct{ old, changed, refusal string }{
		{"Expires=60", "Expires=604800", ""},
		{"Expires=60", "Expires=604801", "X-Amz-Expires must be"},
		{"Expires=60", "Expires=0", "X-Amz-Expires must be"},
		{"&X-Amz-Expires=60", "", ""},
		{"execute-api%2Faws4_request&X-Amz-Date=" + testStamp + "&X-Amz-Expires=60", "s3%2Faws4_request&X-Amz-Date=" + testStamp,
			"must include 'X-Amz-Expires'"},
		{"SignedHeaders=host", "SignedHeaders=", "must include 'X-Amz-SignedHeaders'"},
		{"SHA256", "SHA1", "Unsupported AWS 'algorithm'"},
		{Algorithm, strings.Repeat("x", 9000), "'" + strings.Repeat("x", maxCredNote) + "'"},
		{"=K", "=", "no access key id"},
		{"=K", "=" + strings.Repeat("K", 129), "no access key id"},
		{"=K", "=K%2FK", "exactly 5 slash-delimited elements"},
		{"us-west-2", "us-east-1", "scoped to a valid region"},
		{"execute-api", "s3", "scoped to correct service: 'execute-api'"},
		{testStamp, "Fri,%2002%20Jan%202026%2003:04:05%20GMT", badDate},
		{testStamp, "20260102_030405Z", badDate},
		{testStamp, "20260102T0304050", badDate},
		{testStamp, "20260102T03040:Z", badDate},
		{testStamp, "20260102T030405.5Z", badDate},
		{testStamp, "20260102T030460Z", badDate},
		{testStamp, "20251302T030405Z", badDate},
	} {
		r := httptest.NewRequest(http.MethodGet, "/?X-Amz-Signature=0&"+strings.Replace(presignedQuery, tt.old, tt.changed, 1), nil)
		r.Header.Set("Authorization", "")
		claim, err := new(Verifier).Parse(r)
		if err == nil {
			err = claim.CheckScope("us-west-2", "execute-api")
		}
		checkRefusal(t, tt.changed, err, tt.refusal)
	}
}

// Some SDKs append the session token to a URL after they have signed it. Nothing else may be appended.
func TestAppendedToPresignedURL(t *testing.T) {
	key := DeriveKey("secret", "20260102", "us-west-2", "execute-api")
	signature := signatureOf(fmt.Sprintf("GET\n/\n%s\nhost:example.com\n\nhost\n%x", presignedQuery, Empty))
	for appended, refusal := range map[string]string{
		"&X-Amz-Security-Token=t":         "",
		"&X-Amz-Security-Token=":          "does not match",
		"&X-Amz-Security-Token=t&admin=1": "does not match",
	} {
		r := httptest.NewRequest(http.MethodGet, "/?"+presignedQuery+"&X-Amz-Signature="+signature+appended, nil)
		var v Verifier
		claim, err := v.Parse(r)
		if err != nil || !claim.Covers("host") || claim.Covers("hos") {
			t.Fatalf("got %+v, %v; want a claim that covers only the host", claim, err)
		}
		checkRefusal(t, appended, v.Verify(r, &key, Empty), refusal)
	}
}

func TestSignerRenewsItsKeyEachDay(t *testing.T) {
	signer := NewSigner("execute-api")
	for day := range 2 {
		at := instant.AddDate(0, 0, day)
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		checkRefusal(t, "Sign", signer.Sign(r, Credentials{KeyID: "K", Secret: "secret"}, "us-west-2", Empty, at), "")
		var v Verifier
		_, err := v.Parse(r)
		checkRefusal(t, "Parse", err, "")
		checkRefusal(t, "Verify", v.Verify(r, new(DeriveKey("secret", at.Format(dateLayout), "us-west-2", "execute-api")), Empty), "")
	}
}
