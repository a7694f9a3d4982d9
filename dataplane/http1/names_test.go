package http1

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// The header names of each request are available as the client wrote them, whichever server reads the
// request.
func TestWrittenNames(t *testing.T) {
	b := serve(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		fmt.Fprint(w, WrittenNames(r))
	})
	long := strings.Repeat("x", maxHeadSize+1)
	request := func(method string, lines ...string) string {
		return method + " / HTTP/1.1\r\nHost: api.test\r\n" + strings.Join(lines, "\r\n") + "\r\n\r\n"
	}
	for _, c := range []struct {
		name string
		odd  int32
		sent []string // one after the other
		want []string
	}{
		{"plain", 0, []string{
			request("GET", "x-my-thing: 1", "X-Other: a:b", "ACCEPT: */*"), request("GET", "X-My-Thing: 1"), request("GET", "X-MY-THING: 1"),
		}, []string{"map[Accept:ACCEPT X-My-Thing:x-my-thing]", "map[]", "map[X-My-Thing:X-MY-THING]"}},
		{"chunked", 1, []string{
			request("GET", "x-a: 1"),
			request("POST", "x-my-thing: 1", "Transfer-Encoding: chunked") + "6\r\nx-b: 1\r\n0\r\n\r\n",
			request("GET", "X-MY-THING: 1"),
			request("GET", "X-My-Thing: 1"),
		}, []string{"map[X-A:x-a]", "map[X-My-Thing:x-my-thing]", "map[X-My-Thing:X-MY-THING]", "map[]"}},
		{"a long head", 1, []string{
			request("GET", "x-a: 1", "X-Long: "+long, "x-b: 1"), request("GET", "x-c: 1"),
		}, []string{"map[X-A:x-a X-B:x-b]", "map[X-C:x-c]"}},
		{"a large body", 1, []string{
			request("PUT", "x-a: 1", fmt.Sprint("content-length: ", maxBody+1)) + strings.Repeat("b: 1\r\n", maxBody)[:maxBody+1], request("GET", "x-c: 1"),
		}, []string{"map[Content-Length:content-length X-A:x-a]", "map[X-C:x-c]"}},
		{"old line breaks", 1, []string{"GET / HTTP/1.1\nhost: api.test\nx-a: 1\n\n"}, []string{"map[Host:host X-A:x-a]"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			before := b.odd.Load()
			conn := dial(t, b.mixed)
			for i, sent := range c.sent {
				if _, err := io.WriteString(conn, sent); err != nil {
					t.Fatal(err)
				}
				answer := make([]byte, 1<<10)
				n, err := conn.Read(answer)
				if _, body, _ := strings.Cut(string(answer[:n]), "\r\n\r\n"); body != c.want[i] {
					t.Errorf("request %d: got %q, want %q, %v", i, body, c.want[i], err)
				}
			}
			if n := b.odd.Load() - before; n != c.odd {
				t.Errorf("%d connections went to net/http, want %d", n, c.odd)
			}
		})
	}
}
