package vpcclient

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/posternhq/postern/internal/netx"
)

// scriptedResolver is a network on which every address leads to a resolver in memory.
type scriptedResolver struct {
	netx.Network
	// silentUntil is when the resolver stops dropping the queries of the type dropped.
	silentUntil       time.Time
	dropped           dnsmessage.Type
	rcode             dnsmessage.RCode
	truncates, isDown bool
}

func (r scriptedResolver) Dial(_ context.Context, network, _ string, _ ...netx.Option) (net.Conn, error) {
	if r.isDown {
		return nil, io.ErrClosedPipe
	}
	client, server := net.Pipe()
	go func() {
		var m dnsmessage.Message
		query, _ := readMessage(server)
		if m.Unpack(query) != nil || m.Questions[0].Type == r.dropped && time.Now().Before(r.silentUntil) {
			return
		}
		m.RCode = r.rcode
		m.Truncated = r.truncates && network == "udp"
		if r.rcode == dnsmessage.RCodeSuccess && !m.Truncated {
			header := dnsmessage.ResourceHeader{Name: m.Questions[0].Name}
			m.Answers = []dnsmessage.Resource{{Header: header, Body: &dnsmessage.AResource{A: [4]byte{10, 0, 0, 9}}}}
		}
		response, _ := m.Pack()
		_ = writeMessage(server, response)
	}()
	return client, nil
}

// By the defaults of resolv.conf(5), a lookup makes two attempts of five seconds each.
func TestLookupBehavesLikeTheCLibrary(t *testing.T) {
	for _, c := range []struct {
		resolver      scriptedResolver
		silence, took time.Duration
		want          string
	}{
		{want: "10.0.0.9"},
		{resolver: scriptedResolver{truncates: true}, want: "10.0.0.9"},
		{resolver: scriptedResolver{rcode: dnsmessage.RCodeNameError}, want: "no such host"},
		{resolver: scriptedResolver{rcode: dnsmessage.RCodeServerFailure}, want: "SERVFAIL"},
		{resolver: scriptedResolver{isDown: true}, took: LookupRetryTimeout, want: "closed"},
		{scriptedResolver{dropped: dnsmessage.TypeA}, time.Second, 5 * time.Second, "10.0.0.9"},
		{scriptedResolver{dropped: dnsmessage.TypeAAAA}, time.Second, 5 * time.Second, "10.0.0.9"},
		{scriptedResolver{dropped: dnsmessage.TypeA}, time.Hour, 10 * time.Second, "timeout"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			c.resolver.silentUntil = began.Add(c.silence)
			got := fmt.Sprint((&Placement{Via: c.resolver}).Lookup(t.Context(), "api.example.com"))
			if !strings.Contains(got, c.want) || time.Since(began) != c.took {
				t.Errorf("got %s after %v of virtual time, want %+v", got, time.Since(began), c)
			}
		})
	}
}
