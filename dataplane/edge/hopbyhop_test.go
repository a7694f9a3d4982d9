package edge

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// HTTP/2 forbids connection-specific headers, whereas AWS returns TE to HTTP/1.1 clients. The edge consumes
// X-HTTP-Method-Override, so a function does not get that header.
func TestHeadersThatAreNotPassedOn(t *testing.T) {
	b := &backend{status: http.StatusOK, answer: `{"headers": {"te": "gzip", "connection": "x", "keep-alive": "x",
		"proxy-connection": "x", "transfer-encoding": "x", "upgrade": "x"}}`}
	server := httptest.NewServer(b)
	defer server.Close()
	r := start(t, functional(newWorld(), server.URL), nil)
	for major, wantTE := range map[int]string{1: "gzip", 2: ""} {
		client := &http.Transport{ForceAttemptHTTP2: major == 2, TLSClientConfig: &tls.Config{RootCAs: r.pool, ServerName: publicHost}}
		defer client.CloseIdleConnections()
		req, err := http.NewRequestWithContext(t.Context(), "GET", fmt.Sprintf("https://127.0.0.1:%d/prod/fn/1", r.port), nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Host = publicHost
		req.Header.Set("X-HTTP-Method-Override", "DELETE")
		res, err := client.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		if res.ProtoMajor != major || res.StatusCode != http.StatusOK || res.Header.Get("TE") != wantTE {
			t.Errorf("HTTP/%d: got %s %d with %v, want TE %q", major, res.Proto, res.StatusCode, res.Header, wantTE)
		}
		for _, name := range []string{"Connection", "Keep-Alive", "Proxy-Connection", "Transfer-Encoding", "Upgrade"} {
			if res.Header.Get(name) == "x" {
				t.Errorf("HTTP/%d: the response has the function's header %s", major, name)
			}
		}
		for name, value := range b.event["headers"].(map[string]any) {
			if value == "DELETE" {
				t.Errorf("HTTP/%d: the event has the header %s", major, name)
			}
		}
		if b.event["httpMethod"] != "DELETE" {
			t.Errorf("HTTP/%d: the event has the method %v", major, b.event["httpMethod"])
		}
	}
}
