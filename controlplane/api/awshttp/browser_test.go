package awshttp

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/apierr"
)

// Content that users provide either runs in a sandbox, or has an origin that serves nothing else.
func TestUserContentNeverHasTheConsolesOrigin(t *testing.T) {
	page := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			_, _ = io.WriteString(w, text)
		}
	}
	url := front(t, &services{}, func(c *Config) {
		c.Console = page("console")
		c.Functions = page("function")
		c.S3 = func(w http.ResponseWriter, r *http.Request) *apierr.Error {
			page("object")(w, r)
			return nil
		}
	})
	const presigned = "?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=test/20260101/us-west-2/s3/aws4_request"
	function := strings.Repeat("a", 32) + ".lambda-url.us-west-2."
	for _, test := range []struct {
		host, path, want string
		sandboxed        bool
	}{
		{host: "localhost", path: "/console/", want: "console"},
		{host: "localhost", path: "/pages/a.html" + presigned, want: "object", sandboxed: true},
		{host: "localhost", path: "/console/a.html" + presigned, want: "object", sandboxed: true},
		{host: "pages.s3.localhost", path: "/a.html", want: "object", sandboxed: true},
		{host: function + "localhost", path: "/console/", want: "function"},
		{host: function + "localhost", path: "/pages/a.html" + presigned, want: "function"},
		{host: function + "other.example", path: "/", want: "Refused"},
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+test.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = test.host
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		sandboxed := slices.Contains(response.Header["Content-Security-Policy"], "sandbox")
		if err != nil || !strings.HasPrefix(string(body), test.want) || sandboxed != test.sandboxed {
			t.Errorf("%s%s: got %q, %v, sandboxed %v; want %q, sandboxed %v",
				test.host, test.path, body, err, sandboxed, test.want, test.sandboxed)
		}
	}
}
