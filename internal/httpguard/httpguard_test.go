package httpguard

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
)

func TestOwnNames(t *testing.T) {
	for host, want := range map[string]bool{
		"127.0.0.1:4780": true, "[::1]:4780": true, "localhost:4780": true, "LOCALHOST": true, "postern": true,
		"x.localhost": true, "host.docker.internal:4780": true, "apigateway.us-west-2.amazonaws.com": true,
		"ec2.amazonaws.com.": true, "id.lambda-url.us-west-2.on.aws": true, "postern.shop_default:4780": true,
		"registry.example.com__team__postern:4780": true, "registry.example.com-team-postern": true,
		"evil.xn--p1ai": false, "evil.example:4780": false, "127.0.0.1.evil.example:4780": false,
		"amazonaws.com.evil.example": false, "evilamazonaws.com": false, "localhost.evil.example.": false,
	} {
		if got := ownName(host); got != want {
			t.Errorf("%s: got %v, want %v", host, got, want)
		}
	}
}

func TestServerRefusesOtherSites(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.Config = NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Start()
	defer server.Close()
	for _, test := range []struct {
		name, method, host, origin, site string
		want                             int
	}{
		{name: "a program", method: "POST", want: 200},
		{name: "a typed address", method: "GET", site: "none", want: 200},
		{name: "the listener's own page", method: "POST", origin: server.URL, site: "same-origin", want: 200},
		{name: "another site's form", method: "POST", origin: "https://other.example", site: "cross-site", want: 403},
		{name: "another site's image", method: "GET", site: "cross-site", want: 403},
		{name: "another port", method: "GET", site: "same-site", want: 403},
		{name: "an older browser", method: "POST", origin: "https://other.example", want: 403},
		{name: "a sandboxed page", method: "POST", origin: "null", want: 403},
		{name: "a rebound name", method: "GET", host: "other.example", site: "same-origin", want: 403},
	} {
		request, err := http.NewRequestWithContext(t.Context(), test.method, server.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = test.host
		for name, value := range map[string]string{"Origin": test.origin, "Sec-Fetch-Site": test.site} {
			if value != "" {
				request.Header.Set(name, value)
			}
		}
		response, err := server.Client().Do(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != test.want || response.Header.Get(policyHeader) == "" {
			t.Errorf("%s: got %s with the header %v, want %d with a policy", test.name, response.Status, response.Header, test.want)
		}
	}
}

// The author of an object chooses its headers, so they must not weaken the sandbox.
func TestSandboxOverridesTheHandler(t *testing.T) {
	for name, send := range map[string]func(http.ResponseWriter){
		"WriteHeader": func(w http.ResponseWriter) { w.WriteHeader(http.StatusOK) },
		"Write":       func(w http.ResponseWriter) { _, _ = io.WriteString(w, "<script></script>") },
		"Flush":       func(w http.ResponseWriter) { _ = http.NewResponseController(w).Flush() },
	} {
		recorder := httptest.NewRecorder()
		w := Sandbox(recorder)
		w.Header().Set(policyHeader, "sandbox allow-scripts allow-same-origin")
		w.Header().Set("Set-Cookie", "session=chosen")
		send(w)
		sent := recorder.Result().Header
		if !slices.Contains(sent[policyHeader], "sandbox") || sent.Get("Set-Cookie") != "" {
			t.Errorf("%s: the response has the header %v", name, sent)
		}
	}
}
