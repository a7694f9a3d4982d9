package integration

import (
	"bufio"
	"io"
	"net"
	"net/textproto"
	"strings"
	"testing"
	"time"
)

// Every header that can be mapped reaches the backend, including the headers that net/http treats
// specially.
func TestMappedHeadersOnTheWire(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	head := make(chan textproto.MIMEHeader, 1)
	go func() {
		defer close(head)
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
		r := textproto.NewReader(bufio.NewReader(conn))
		if _, err := r.ReadLine(); err != nil {
			return
		}
		got, err := r.ReadMIMEHeader()
		if err == nil {
			head <- got
		}
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
	}()
	mapped := strings.Fields(`Accept Accept-Charset Accept-Encoding Age Authorization Content-Encoding Content-MD5 Content-Type Date Host
		Max-Forwards Pragma Range Referer Server Trailer Upgrade User-Agent Warn WWW-Authenticate`)
	f := front{in: integrationOf("HTTP_PROXY", "http://"+ln.Addr().String())}
	f.in.RequestParameters = parameters()
	for _, name := range mapped {
		f.in.RequestParameters.Entries["integration.request.header."+name] = "'mapped'"
	}
	f.must(t)
	got := <-head
	for _, name := range mapped {
		if got.Get(name) != "mapped" {
			t.Errorf("%s is %q", name, got.Get(name))
		}
	}
}
