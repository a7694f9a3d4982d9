package kubernetes

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

const (
	// slowTime is how long the slow backend takes. A request thus outlasts the 5 seconds of a pod's drainSeconds by far.
	slowTime = 20 * time.Second
	// slowCallers is the number of slow requests in flight.
	slowCallers = 10
)

// slowService leads pods to the slow backend, which runs in the test's process.
const slowService = `
apiVersion: v1
kind: Service
metadata: {name: slow}
spec: {clusterIP: 10.96.1.1, ports: [{port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: slow, labels: {kubernetes.io/service-name: slow}}
addressType: IPv4
ports: [{name: "", port: 8080}]
endpoints: [{addresses: [10.244.0.1]}]
`

// slowStreams starts the slow backend for one step, and returns the streams that call it through the private API. The
// backend responds at once when the step is over.
func (s *scenario) slowStreams(t *testing.T) (streams []*stream) {
	listener, err := net.Listen("tcp", "10.244.0.1:8080")
	check(t, err)
	backend := &http.Server{ReadHeaderTimeout: patience}
	backend.Handler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		select {
		case <-time.After(slowTime):
		case <-t.Context().Done():
		}
	})
	go func() { _ = backend.Serve(listener) }()
	t.Cleanup(func() { _ = backend.Close() })

	client := s.httpClient(false)
	request := func() error {
		_, _, err := get(client, strings.TrimSuffix(s.url(), "pets")+"slow")
		return err
	}
	for i := range slowCallers {
		delay := slowTime * time.Duration(i) / slowCallers
		streams = append(streams, &stream{name: fmt.Sprint("slow calls ", i+1), delay: delay, request: request})
	}
	return streams
}
