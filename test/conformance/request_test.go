package conformance

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/posternhq/postern/test/poll"
)

// recordedBackend is the address of the HTTP backend in the recordings.
const recordedBackend = "http://127.0.0.1:PORT"

// backend responds as the recorded backend did, with the request's body in the member "json". It runs until the tests
// end.
var backend = sync.OnceValue(func() string {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if !json.Valid(body) {
			body = []byte("null")
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"json": %s}`, body)
	})).URL
})

// request calls the deployed API and returns the response in the format of the recording. It waits until the edge has
// the deployment.
func (r *replay) request(t testing.TB, c call, recorded any) any {
	t.Helper()
	to, err := url.Parse(c.URL)
	if err != nil {
		t.Fatal(err)
	}
	host := r.newest["restapiid"] + ".execute-api." + region + ".amazonaws.com"
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, // other tests check certificates
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, r.public)
		},
	}
	defer transport.CloseIdleConnections()
	var body []byte
	if c.Body != nil {
		if body, err = json.Marshal(c.Body); err != nil {
			t.Fatal(err)
		}
	}
	var answer []byte
	var res *http.Response
	poll.Until(t, "the API is deployed", func() bool {
		req, err := http.NewRequestWithContext(r.ctx, strings.ToUpper(c.HTTP), "https://"+host+to.Path, bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		req.Close = true
		res, err = transport.RoundTrip(req)
		if err != nil {
			return false
		}
		defer res.Body.Close()
		answer, err = io.ReadAll(res.Body)
		return err == nil && !bytes.Contains(answer, []byte(`"Forbidden"`))
	})
	return shownResponse(recorded, res, answer)
}

// shownResponse returns a response in the format of the recording: as text, as a document, or with only the recorded
// members.
func shownResponse(recorded any, res *http.Response, text []byte) any {
	want, ok := recorded.(map[string]any)
	if !ok {
		return string(text)
	}
	var body any
	if json.Unmarshal(text, &body) != nil {
		body = string(text)
	}
	all := map[string]any{
		"body": body, "content": body, "errorType": res.Header.Get("X-Amzn-Errortype"), "status_code": float64(res.StatusCode),
		"response-headers": shownHeaders(res, want["response-headers"]),
	}
	shown := make(map[string]any)
	for member := range want {
		v, ok := all[member]
		if !ok {
			return body
		}
		shown[member] = v
	}
	return shown
}

// shownHeaders returns headers under the names that AWS uses, without Postern's own headers. If the recording has a
// header's name as its value, any value matches.
func shownHeaders(res *http.Response, recorded any) map[string]any {
	want, _ := recorded.(map[string]any)
	names := map[string]string{"X-Amz-Apigw-Id": "x-amz-apigw-id", "X-Amzn-Errortype": "x-amzn-ErrorType", "X-Amzn-Requestid": "x-amzn-RequestId"}
	out := make(map[string]any)
	if res.Close { // net/http has removed the header.
		out["Connection"] = "close"
	}
	for name := range res.Header {
		shown := cmp.Or(names[name], name)
		switch {
		case strings.HasPrefix(name, "X-Postern-"):
		case want[shown] == "<"+shown+">":
			out[shown] = want[shown]
		default:
			out[shown] = res.Header.Get(name)
		}
	}
	return out
}
