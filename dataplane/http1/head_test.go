package http1

import (
	"bufio"
	"bytes"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/net/http/httpguts"
)

// A request that this package treats as plain must have the same meaning in net/http.
func FuzzRequest(f *testing.F) {
	for _, head := range plainHeads {
		f.Add([]byte(head))
	}
	for _, head := range oddHeads {
		f.Add([]byte(head))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got := &http.Request{Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1}
		_, length, found := parseHead(data, got)
		if found != plain {
			return
		}
		in := bufio.NewReader(bytes.NewReader(data))
		want, err := http.ReadRequest(in)
		if err != nil {
			t.Fatalf("net/http refuses it: %v\n%q", err, data)
		}
		if rest := len(data) - length; rest != in.Buffered() && len(data) < 4096 && want.ContentLength == 0 {
			t.Fatalf("%d bytes are left, net/http has %d\n%q", rest, in.Buffered(), data)
		}
		if !httpguts.ValidHostHeader(want.Host) || want.Host == "" {
			t.Fatalf("net/http's server refuses host %q", want.Host)
		}
		for name, values := range want.Header {
			if !httpguts.ValidHeaderFieldName(name) {
				t.Fatalf("net/http's server refuses header %q", name)
			}
			for _, v := range values {
				if !httpguts.ValidHeaderFieldValue(v) {
					t.Fatalf("net/http's server refuses value %q", v)
				}
			}
		}
		if len(want.TransferEncoding) > 0 || want.Trailer != nil {
			t.Fatalf("net/http sees a transfer encoding in %q", data)
		}
		want.Body, want.Pattern = nil, ""
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%q\ngot  %+v, url %+v\nwant %+v, url %+v", data, got, got.URL, want, want.URL)
		}
	})
}

const host = "Host: api.test\r\n"

var plainHeads = []string{
	"GET / HTTP/1.1\r\n" + host + "\r\n",
	"GET /prod/pets?id=1&id=2 HTTP/1.1\r\nhost: api.test:8443\r\nuser-agent:  curl \t\r\nACCEPT: */*\r\n\r\n",
	"GET //a%2Fb/;x=1,2/%7E? HTTP/1.1\r\n" + host + "X-Empty:\r\n\r\n",
	"GET /a?b?c#d HTTP/1.1\r\n" + host + "Pragma: no-cache\r\n\r\n",
	"GET /a#b HTTP/1.1\r\n" + host + "Pragma: no-cache\r\nCache-Control: max-age=0\r\n\r\n",
	"HEAD /x:y HTTP/1.1\r\n" + host + "Cookie: a=1\r\nCookie: b=2\r\nCookie: c=\xc3\xa9\r\n\r\n",
	"POST /orders HTTP/1.1\r\n" + host + "Content-Length: 5\r\nContent-Type: text/plain\r\n\r\nhello",
	"PUT /orders HTTP/1.1\r\n" + host + "Content-Length: 0\r\nConnection: Keep-Alive\r\n\r\n",
	"DELETE /orders HTTP/1.1\r\n" + host + "Connection: close\r\nx_y: 1\r\n\r\nGET / HTTP/1.1\r\n",
}

// oddHeads are request heads that are left to net/http: some are invalid, and some need more of the
// protocol.
var oddHeads = []string{
	"GET / HTTP/1.0\r\n" + host + "\r\n",
	"GET / HTTP/1.1\r\n\r\n",
	"GET / HTTP/1.1\n" + host + "\r\n",
	"GET  / HTTP/1.1\r\n" + host + "\r\n",
	"GET / x HTTP/1.1\r\n" + host + "\r\n",
	"GET * HTTP/1.1\r\n" + host + "\r\n",
	"GET http://other.test/ HTTP/1.1\r\n" + host + "\r\n",
	"get / HTTP/1.1\r\n" + host + "\r\n",
	"GET /%zz HTTP/1.1\r\n" + host + "\r\n",
	"GET /\x7f HTTP/1.1\r\n" + host + "\r\n",
	"CONNECT api.test:443 HTTP/1.1\r\n" + host + "\r\n",
	"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + host + "\r\n",
	"GET / HTTP/1.1\r\nHost: a b\r\n\r\n",
	"GET / HTTP/1.1\r\nHost:\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + "X: 1\r\n 2\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + "X : 1\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + ": 1\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + "X\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + "X: a\x00b\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + "X: a\rb\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + "X: a\nY: b\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + "Connection: X-Secret\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + "Connection: close, keep-alive\r\n\r\n",
	"GET / HTTP/1.1\r\n" + host + "Connection: Upgrade\r\nUpgrade: h2c\r\n\r\n",
	"POST / HTTP/1.1\r\n" + host + "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
	"POST / HTTP/1.1\r\n" + host + "Transfer-encoding : chunked\r\n\r\n0\r\n\r\n",
	"POST / HTTP/1.1\r\n" + host + "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
	"POST / HTTP/1.1\r\n" + host + "Content-Length: 5\r\nContent-Length: 6\r\n\r\nhello",
	"POST / HTTP/1.1\r\n" + host + "Content-Length: 5\r\nContent-Length: 5\r\n\r\nhello",
	"POST / HTTP/1.1\r\n" + host + "Content-Length: +5\r\n\r\nhello",
	"POST / HTTP/1.1\r\n" + host + "Content-Length: 5, 5\r\n\r\nhello",
	"POST / HTTP/1.1\r\n" + host + "Content-Length: -1\r\n\r\nhello",
	"POST / HTTP/1.1\r\n" + host + "Content-Length: 262145\r\n\r\nhello",
	"POST / HTTP/1.1\r\n" + host + "Content-Length: 5\r\nExpect: 100-continue\r\n\r\n",
	"POST / HTTP/1.1\r\n" + host + "Trailer: X\r\nContent-Length: 5\r\n\r\nhello",
}

func TestHeads(t *testing.T) {
	for _, head := range plainHeads {
		whole := strings.Index(head, "\r\n\r\n") + 4
		if _, length, f := parseHead([]byte(head), &http.Request{}); f != plain || length != whole {
			t.Errorf("%q: finding %d, %d bytes, want %d", head, f, length, whole)
		}
		for n := range whole {
			if _, _, f := parseHead([]byte(head[:n]), &http.Request{}); f != incomplete {
				t.Errorf("%q: finding %d", head[:n], f)
			}
		}
	}
	for _, head := range oddHeads {
		if _, _, f := parseHead([]byte(head), &http.Request{}); f != odd {
			t.Errorf("%q: finding %d", head, f)
		}
	}
}
