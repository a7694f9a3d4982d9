package vpcserver

import (
	"testing"

	"github.com/posternhq/postern/internal/requestfeed"
)

func TestOnlyAClientsRequestCanBeAHitOfDown(t *testing.T) {
	const check = "GET / HTTP/1.1\r\nHost: a\r\nUser-Agent: ELB-HealthChecker/2.0\r\n\r\n"
	for name, c := range map[string]struct {
		sent []string
		want bool
	}{
		"a check over TCP":   {nil, false},
		"a check over HTTP":  {[]string{check}, false},
		"a check over HTTPS": {[]string{"\x16\x03" + requestfeed.HealthCheckProtocol, "encrypted"}, false},
		"a request":          {[]string{"GET / HTTP/1.1\r\nHost: a\r\n\r\n"}, true},
		"another protocol":   {[]string{"PING\r\n", check}, true},
	} {
		var open openConn
		for _, part := range c.sent {
			open.noteRequest([]byte(part))
		}
		if open.isClients() != c.want {
			t.Errorf("%s: got %t", name, !c.want)
		}
	}
}
