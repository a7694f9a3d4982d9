package processes

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
)

func TestRequestForFaultsLeavesTheNode(t *testing.T) {
	const clearAll = "DELETE /_postern/faults HTTP/1.1\r\nHost: a\r\n\r\n"
	const get = "GET /restapis HTTP/1.1\r\nHost: a\r\n\r\n"
	upload := fmt.Sprintf("PUT /bucket/key HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n", len(clearAll))
	chunked := fmt.Sprintf("PUT /bucket/key HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n", len(clearAll))
	for name, c := range map[string]struct {
		packets     []string
		isTakenOver bool
	}{
		"after other requests": {[]string{get, get, clearAll}, true},
		"as a body":            {[]string{upload, clearAll}, false},
		"after a body":         {[]string{upload, clearAll, clearAll}, true},
		"after a chunked body": {[]string{chunked, clearAll, "\r\n0\r\n\r\n", clearAll}, true},
		"as a pipelined body":  {[]string{get + upload, clearAll}, false},
		"in another protocol":  {[]string{"hello\n", clearAll}, false},
		"in HTTP/2":            {[]string{"PRI * HTTP/2.0\r\n\r\n", clearAll}, false},
		"after an upgrade":     {[]string{strings.Replace(get, "Host", "Upgrade", 1), clearAll}, false},
		"with a longer path":   {[]string{get, strings.Replace(clearAll, "faults", "faults2", 1)}, false},
	} {
		var later []io.Reader
		for _, packet := range c.packets[1:] {
			later = append(later, strings.NewReader(packet))
		}
		var atNode strings.Builder
		request, _ := copyRequests(&atNode, io.MultiReader(later...), []byte(c.packets[0]))
		if (request != nil) != c.isTakenOver || atNode.String()+string(request) != strings.Join(c.packets, "") {
			t.Errorf("%s: the node got %q, and the supervisor %q", name, &atNode, request)
		}
	}
}

func TestConnectionOutlivesTheRelay(t *testing.T) {
	const request = "GET /_postern/faults HTTP/1.1\r\n"
	client, _ := net.Pipe()
	node, _ := net.Pipe()
	if got := relayUntilFaultRequest(client, node, []byte(request)); string(got) != request || !isOpen(client) || isOpen(node) {
		t.Errorf("got the request %q; the client is connected: %v, the node: %v", got, isOpen(client), isOpen(node))
	}
}
