package sim

import (
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/posternhq/postern/dataplane/edge"
	"github.com/posternhq/postern/dataplane/receive"
)

// edgeProcess is an edge with its receiver, compiler and request pipeline, but without TLS and sockets.
type edgeProcess struct {
	p        *process
	edge     *edge.Edge
	receiver *receive.Receiver
}

func (l *cluster) startEdge(m *member) error {
	p := m.process
	e := &edgeProcess{p: p}
	var err error
	bound := l.maxStaleness.Of(m.name)
	e.edge, err = edge.New(edge.Config{
		MaxStaleness: bound, Freshness: func() time.Duration { return e.receiver.Freshness() },
		ID: m.name, Port: edgePort, Network: stubNetwork{}, Now: p.wallClock, Logger: l.recorder.logger(p),
		Registerer:   prometheus.NewRegistry(),
		Certificates: failGetCertificate, Headers: true, Denials: -1, Sched: p,
	})
	if err != nil {
		return err
	}
	e.receiver, err = receive.New(receive.Config{
		ID: m.name, AZ: m.az, Address: m.name, Port: edgePort, MaxStaleness: bound, Servers: l.nodes,
		Dial: func(name string) (grpc.ClientConnInterface, error) { return grpcChannel{l, p, name}, nil },
		Dir:  "edge", Files: m.dir, Seal: fakeSealer{}, Verify: fakeSealer{}.verify, Installer: e.edge, Logger: l.recorder.logger(p),
		Clock: p.monotonicClock, Rand: l.randomReader(), Sched: p,
	})
	if err != nil {
		return err
	}
	m.edge = e
	p.Go(func() { _ = e.receiver.Run(context.Background()) })
	return nil
}

const edgePort = 443

// serve handles a request between two addresses. It returns nil if the client gets no response.
func (e *edgeProcess) serve(from, to netip.Addr, host string, header http.Header) *httptest.ResponseRecorder {
	if e.edge.Table() == nil {
		// The edge is not listening yet.
		return nil
	}
	r := &http.Request{
		Method:     http.MethodGet,
		URL:        &url.URL{Path: "/live"},
		RequestURI: "/live",
		Proto:      "HTTP/1.1",
		ProtoMajor: 1,
		ProtoMinor: 1,
		Host:       host,
		Header:     http.Header{},
		Body:       http.NoBody,
	}
	maps.Copy(r.Header, header)
	w := httptest.NewRecorder()
	if !e.edge.ServeFrom(from, to, w, r) {
		return nil
	}
	return w
}
