package http1

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

var responses = []string{
	"HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Type: text/plain\r\n\r\nhello",
	"HTTP/1.1 404 \r\nSet-Cookie: a=1\r\nset-cookie: b=2\r\nConnection: close\r\nContent-Length: 0\r\n\r\n",
	"HTTP/1.1 299 Very  Odd\r\nHost: x y\r\nPragma: no-cache\r\nContent-Length: 3\r\n\r\nhello",
	"HTTP/1.1 200\r\nContent-Length: 5\r\n\r\nhel",
	"HTTP/1.1 200 OK\r\n\r\nto the end",
	"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n",
	"HTTP/1.1 200 OK\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n",
	"HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\nhello",
	"HTTP/1.1 200 OK\r\nContent-Length: 5, 6\r\n\r\nhello",
	"HTTP/1.1 200 OK\nContent-Length: 5\n\nhello",
	"HTTP/1.1 200 OK\r\nX: 1\r\n 2\r\nContent-Length: 5\r\n\r\nhello",
	"HTTP/1.0 200 OK\r\nContent-Length: 5\r\n\r\nhello",
	"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n",
	"HTTP/1.1 204 No Content\r\nContent-Length: 5\r\n\r\n",
	"HTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n",
	"HTTP/1.1 +20 OK\r\nContent-Length: 0\r\n\r\n",
	"HTTP/1.1 200 OK\r\nContent-Length: 5",
	"nonsense",
	"",
}

// read returns a response, its body, and the bytes that follow the response.
func read(from io.Reader, method string, read func(*bufio.Reader, *http.Request) (*http.Response, error)) (res *http.Response, body, rest, failed string) {
	in := bufio.NewReader(from)
	res, err := read(in, &http.Request{Method: method})
	if err != nil {
		return nil, "", "", err.Error()
	}
	text, err := io.ReadAll(res.Body)
	if err != nil {
		failed = err.Error()
	}
	left, _ := io.ReadAll(in)
	res.Body = nil
	return res, string(text), string(left), failed
}

func FuzzResponse(f *testing.F) {
	for _, r := range responses {
		f.Add([]byte(r), false)
		f.Add([]byte(r), true)
	}
	f.Fuzz(func(t *testing.T, data []byte, head bool) {
		method := map[bool]string{true: "HEAD", false: "GET"}[head]
		wantRes, wantBody, wantRest, wantErr := read(bytes.NewReader(data), method, http.ReadResponse)
		for _, from := range []io.Reader{bytes.NewReader(data), iotest.HalfReader(bytes.NewReader(data))} {
			res, body, rest, err := read(from, method, ReadResponse)
			if !reflect.DeepEqual(res, wantRes) || body != wantBody || rest != wantRest || err != wantErr {
				t.Fatalf("%q\ngot  %+v %q %q %s\nwant %+v %q %q %s", data, res, body, rest, err, wantRes, wantBody, wantRest, wantErr)
			}
		}
	})
}

// A request is written with the same lines that net/http writes.
func TestWriteRequest(t *testing.T) {
	for _, c := range []struct {
		method, url, host, body string
		header                  http.Header
	}{
		{"GET", "http://backend.test", "", "", nil},
		{"GET", "http://backend.test:8080/a%2Fb/%C3%A9?x=1&y=%20", "other.test", "", http.Header{"User-Agent": {"curl"}, "Accept": {"a", "b"}, "x-lower": {"1"}}},
		{"GET", "http://backend.test/?", "", "", http.Header{"User-Agent": {""}, "Host": {"evil.test"}, "Content-Length": {"5"}, "Transfer-Encoding": {"chunked"}, "Trailer": {"X"}}},
		{"POST", "http://backend.test/", "", "hello", http.Header{"User-Agent": nil, "X-Break": {" a\r\nX-Evil: 1 "}, "X Bad": {"1"}, "X-Nothing": nil, "Idempotency-Key": nil}},
		{"POST", "http://backend.test/", "", "", nil},
		{"PUT", "http://[::1]:80/", "", "", nil},
		{"DELETE", "http://backend.test/", "", "", nil},
		{"GET", "http://b\u00fccher.test/", "", "", nil},
		{"GET", "http://backend.test/", "a b", "", nil},
	} {
		var written [2]string
		var failed [2]bool
		for i, write := range []func(*bufio.Writer, *http.Request) error{WriteRequest, func(w *bufio.Writer, r *http.Request) error { return r.Write(w) }} {
			r, err := http.NewRequest(c.method, c.url, strings.NewReader(c.body))
			if err != nil {
				t.Fatal(err)
			}
			r.Header = c.header
			if c.host != "" {
				r.Host = c.host
			}
			var text bytes.Buffer
			out := bufio.NewWriter(&text)
			failed[i] = write(out, r) != nil
			_ = out.Flush()
			written[i] = text.String()
		}
		if lines(written[0]) != lines(written[1]) || failed[0] != failed[1] {
			t.Errorf("%s %s:\ngot  %q %t\nwant %q %t", c.method, c.url, written[0], failed[0], written[1], failed[1])
		}
	}
}

// lines sorts the headers of a request.
func lines(text string) string {
	head, body, _ := strings.Cut(text, "\r\n\r\n")
	all := strings.Split(head, "\r\n")
	slices.Sort(all[1:])
	return strings.Join(all, "\n") + "\n\n" + body
}
