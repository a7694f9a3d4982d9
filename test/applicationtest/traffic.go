package applicationtest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/internal/requestclass"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Resolve returns the address that the client's resolver gives for the API.
func (c *Cluster) Resolve() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resolved(&c.API).Address
}

// Call sends a request to an address of the API, and returns its class. The class is empty if there is no response.
func (c *Cluster) Call(address string) requestclass.Class {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.ContainsFunc(c.API.Sites, func(s Site) bool { return s.Address == address && c.works(s) }) {
		return ""
	}
	class := requestclass.Served
	if c.DatabaseUse != Unused && !c.invokeFunction() {
		class = requestclass.Failed
	}
	c.served = append(c.served, &adminv1.ServedRequest{
		Method:         http.MethodGet,
		Url:            URL,
		SourceAddress:  clientAddress,
		ReachedBackend: !c.StageCache,
		Succeeded:      !class.IsError(),
		Class:          string(class),
	})
	return class
}

func (c *Cluster) invokeFunction() (succeeded bool) {
	if !c.works(Site{ID: function}) {
		return false
	}
	if c.DatabaseUse == Cached && !c.databaseUsed.IsZero() {
		return true
	}
	c.databaseUsed = time.Now()
	if c.works(c.resolved(&c.Database)) {
		return true
	}
	c.databaseFailed = time.Now()
	return c.DatabaseUse == Optional
}

// connect opens a connection to the cluster's proxy.
func (c *Cluster) connect(context.Context) (net.Conn, error) {
	// Without any latency, a request would end at the instant at which it begins.
	time.Sleep(time.Millisecond)
	client, server := net.Pipe()
	go c.serveTunnel(server)
	return client, nil
}

// serveTunnel serves one query or request. It ignores errors, because the client may leave at any time.
func (c *Cluster) serveTunnel(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(conn)
	tunnel, err := http.ReadRequest(in)
	if err != nil {
		return
	}
	fmt.Fprint(conn, "HTTP/1.1 200 OK\r\n\r\n")
	if tunnel.URL.Port() == "53" {
		c.serveQuery(&dns.Conn{Conn: conn})
		return
	}
	if _, err := http.ReadRequest(in); err != nil {
		return
	}
	if class := c.Call(strings.Replace(tunnel.URL.Hostname(), "127.1.", "10.0.", 1)); class != "" {
		status := http.StatusOK
		if class.IsError() && !c.MasksErrors {
			status = http.StatusBadGateway
		}
		fmt.Fprintf(conn, "HTTP/1.1 %d\r\n%s: %s\r\nContent-Length: 0\r\n\r\n", status, requestclass.Header, class)
	}
	// An outage is silent, so only the client closes the connection.
	_, _ = io.Copy(io.Discard, in)
}

func (c *Cluster) serveQuery(conn *dns.Conn) {
	query, err := conn.ReadMsg()
	if err != nil {
		return
	}
	header := dns.RR_Header{Name: apiHost + ".", Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: uint32(c.API.TTL.Seconds())}
	response := new(dns.Msg).SetReply(query)
	response.Answer = []dns.RR{&dns.A{Hdr: header, A: net.ParseIP(c.Resolve())}}
	_ = conn.WriteMsg(response)
}
