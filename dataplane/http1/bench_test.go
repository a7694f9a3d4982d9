package http1

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// BenchmarkRequest serves the same request with and without net/http, over persistent TLS connections. The
// client's cost is the same in both cases.
func BenchmarkRequest(b *testing.B) {
	const (
		request = "GET /test/pets/7?type=cat HTTP/1.1\r\nHost: abc123.execute-api.us-west-2.amazonaws.com\r\n" +
			"User-Agent: curl/8.5.0\r\nAccept: application/json\r\nX-Request-Id: 0f1e2d3c\r\n\r\n"
		body = `{"id":"7","type":"cat","price":12.5}`
	)
	servers := serve(b, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, body)
	})
	for _, c := range []struct {
		name   string
		server *httptest.Server
	}{{"http1", servers.mixed}, {"net-http", servers.alone}} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			b.RunParallel(func(pb *testing.PB) {
				conn, err := tls.Dial("tcp", c.server.Listener.Addr().String(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.1"}})
				if err != nil {
					b.Error(err)
					return
				}
				defer conn.Close()
				answer := make([]byte, 4096)
				for pb.Next() {
					if _, err := io.WriteString(conn, request); err != nil {
						b.Error(err)
						return
					}
					if n, err := conn.Read(answer); err != nil || string(answer[n-len(body):n]) != body {
						b.Errorf("read the response: got %q, %v; want the handler's body", answer[:n], err)
						return
					}
				}
			})
		})
	}
}
