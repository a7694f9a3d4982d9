package agreement

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/internal/headerlines"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// pooledRequests lists the requests whose connections are kept open while an outage begins.
func pooledRequests() []request {
	q := plainRequest()
	return []request{
		q,
		q.to("server"),
		q.to("NLB"),
		q.to("ALB to server"),
		q.from("peer").to("endpoint alias"),
		q.from("peer").to("server"),
		q.from("spoke").to("server"),
		q.from("spoke").to("NLB to server"),
		q.from("onprem").to("server"),
		q.from("private subnet").to("public domain"),
		q.from("private subnet").to("public ALB"),
	}
}

// compareOpenConnections checks that a connection which was open before an outage fails if the explanation of a new one
// stops at that outage, and otherwise keeps working.
func (r *run) compareOpenConnections() {
	// One world is enough, because the worlds differ only in details.
	w := r.worlds[0]
	for len(w.applied) > 0 {
		w.revert(0)
	}
	requests := pooledRequests()
	silenced := make([]atomic.Bool, len(requests))
	for _, outages := range [][]string{
		{"peering " + w.id("Peering") + " down", "attachment " + w.id("SpokeAttachment") + " down"},
		{"endpoint " + w.id("Endpoint") + " down"},
		{"zone " + region + "a down"},
		{"zone " + region + "b down"},
	} {
		r.cluster.wait(nil)
		conns := make([]*pooledConnection, len(requests))
		r.concurrently(len(requests), func(i int) { conns[i] = w.openPooled(requests[i]) })
		if r.givesUp() {
			return
		}
		var repairs []func()
		for _, outage := range outages {
			repairs = append(repairs, record(&adminv1.SetDnsFaultRequest{Outage: outage})(r.cluster))
		}
		r.cluster.wait(nil)
		r.concurrently(len(requests), func(i int) {
			defer conns[i].transport.CloseIdleConnections()
			stopped, problem := conns[i].compare()
			if problem != "" {
				r.Errorf("under %q, the open connection from %s to %s (%s) %s",
					outages, requests[i].caller, requests[i].name, conns[i].address, problem)
			}
			silenced[i].CompareAndSwap(false, stopped)
		})
		for _, repair := range repairs {
			repair()
		}
	}
	for i, q := range requests {
		if !silenced[i].Load() {
			r.Errorf("coverage: no outage has stopped the open connection from %s to %s", q.caller, q.name)
		}
	}
}

// pooledConnection is a connection to one address of a name. It is never opened again.
type pooledConnection struct {
	world     *world
	request   request
	message   *message
	address   string
	port      int
	transport *http.Transport
}

var errReopened = errors.New("the connection was closed")

// openPooled returns a connection on which a request has succeeded. It retries, because targets may still be recovering.
func (w *world) openPooled(q request) *pooledConnection {
	c := &pooledConnection{world: w, request: q, message: w.compose(q), port: 443}
	if must(url.Parse(c.message.url)).Scheme == "http" {
		c.port = 80
	}
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		// Take the lowest address, so that one of the two zones stops the connection in every round.
		paths := must(w.explain(c.message)).GetPaths()
		c.address = slices.MinFunc(paths, func(a, b *adminv1.ConnectionPath) int {
			return cmp.Compare(a.GetAddress(), b.GetAddress())
		}).GetAddress()
		var dialed atomic.Bool
		c.transport = &http.Transport{
			TLSClientConfig: &tls.Config{RootCAs: w.cluster.roots},
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				if dialed.Swap(true) {
					return nil, errReopened
				}
				return w.cluster.dial(ctx, c.message.where, net.JoinHostPort(c.address, strconv.Itoa(c.port)))
			},
		}
		status, err := c.send(false)
		if status == http.StatusOK {
			return c
		}
		c.transport.CloseIdleConnections()
		if time.Since(began) > timeout {
			panic(fmt.Sprintf("the request from %s to %s fails without an outage: status %d, %v", q.caller, q.name, status, err))
		}
	}
}

func (c *pooledConnection) send(mayBeDropped bool) (status int, err error) {
	ctx, cancel := context.WithTimeout(c.world.cluster.ctx, timeout)
	defer cancel()
	if mayBeDropped {
		go c.world.cluster.afterSilence(ctx, cancel)
	}
	req := must(http.NewRequestWithContext(ctx, c.message.method, c.message.url, nil))
	req.Header = headerlines.Split(c.message.headers)
	response, err := c.transport.RoundTrip(req)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return response.StatusCode, err
}

// compare sends a request, and describes how its outcome disagrees with the explanation, if it does.
func (c *pooledConnection) compare() (stopped bool, problem string) {
	// The name may have lost the address, so explain the address itself. A public address can't be explained.
	m := c.message
	target := m.url
	if netip.MustParseAddr(c.address).IsPrivate() {
		target = c.address
	}
	done := c.world.cluster.takeTurn()
	explained, err := c.world.cluster.admin.ExplainConnection(c.world.ctx, &adminv1.ExplainConnectionRequest{
		Client:         m.where.VPC,
		Subnet:         m.where.Subnet,
		SecurityGroups: m.where.SecurityGroups,
		Routes:         m.where.Routes,
		Target:         target,
		Port:           uint32(c.port),
	})
	done()
	check(err)
	stopped = !slices.ContainsFunc(explained.GetPaths(), func(p *adminv1.ConnectionPath) bool {
		last := p.GetHops()[len(p.GetHops())-1]
		return !p.GetConnectionFails() || last.GetKind() != hopkind.Outage
	})
	// A connection through a load balancer can be tied to a lost target that new connections avoid.
	mustWork := explained.GetVerdict() == adminv1.Verdict_VERDICT_REACHED && !strings.Contains(c.request.name.name, "LB")
	status, err := c.send(!mustWork)
	switch {
	case stopped && !errors.Is(err, context.Canceled):
		problem = fmt.Sprintf("got the status %d and the error %v, want silence", status, err)
	case mustWork && status != http.StatusOK:
		problem = fmt.Sprintf("got the status %d and the error %v, want a response", status, err)
	}
	return stopped, problem
}
