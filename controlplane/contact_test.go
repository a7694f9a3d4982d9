package controlplane

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/internal/delivery"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/internal/syncclient"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/poll"
)

// place is an edge that installs versions and serves nothing. It reaches all nodes.
type place struct {
	*syncclient.Client
	streams atomic.Int64
}

// counted counts the streams that a client opens.
type counted struct {
	grpc.ClientConnInterface
	streams *atomic.Int64
}

func (c counted) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	c.streams.Add(1)
	return c.ClientConnInterface.NewStream(ctx, desc, method, opts...)
}

func (c *trio) place(t *testing.T) *place {
	t.Helper()
	identity, err := c.ca.Identity(pki.RoleEdge, "e1")
	if err != nil {
		t.Fatal(err)
	}
	peers := rpc.NewPeers(credentials.NewTLS(identity.ClientTLS([]pki.Role{pki.RoleServer}, "h2")))
	p := &place{}
	var servers []string
	for _, n := range c.nodes {
		servers = append(servers, n.cfg.Advertise)
	}
	p.Client, err = syncclient.New(syncclient.Config{
		Domain: syncv1.Domain_DOMAIN_EDGE, Carrier: "e1", Places: []syncclient.Place{{ID: "e1", Kind: "edge"}}, Servers: servers,
		Dial: func(address string) (grpc.ClientConnInterface, error) {
			conn, err := peers.Conn(address)
			return counted{conn, &p.streams}, err
		},
		Verify:  identity.Verify,
		Install: func(delivery.Update) []delivery.Rejection { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait(); _ = peers.Close() })
	return p
}

// carrying returns the node that serves the stream of the only place.
func (c *trio) carrying(t *testing.T) (found *Server) {
	t.Helper()
	poll.Until(t, "a node carries the place", func() bool {
		for _, n := range c.nodes {
			if n.publisher.StreamCount() > 0 {
				found = n
				return true
			}
		}
		return false
	})
	return found
}

func (c *trio) write(t *testing.T, at *Server) uint64 {
	t.Helper()
	var version uint64
	poll.Until(t, "a write", func() bool {
		_, err := ec2v1.NewEC2Client(at.Conn()).CreateVpc(within(t, 10*time.Second), &ec2v1.CreateVpcRequest{CidrBlock: new("10.7.0.0/16")})
		version = at.node.Store().View().Index()
		return err == nil
	})
	return version
}

// A place leaves a node that has lost its peers, whether or not that node was the leader, and receives new
// versions while the node is still cut off.
func TestPlaceLeavesANodeThatIsCutOff(t *testing.T) {
	t.Parallel()
	c := startTrio(t, shortHeartbeat)
	p := c.place(t)
	for range 2 {
		at := c.carrying(t)
		poll.Until(t, "the place has a version", func() bool { return p.Index() > 0 })
		c.setCut(true, at)
		cut := time.Now()
		healthy := c.others(at)
		version := c.write(t, c.leader(t, healthy...))
		poll.Until(t, "the place has what was written after the cut", func() bool { return p.Index() >= version })
		poll.Until(t, "the leader confirms to the place that this is the newest", func() bool { return p.Freshness() < time.Since(cut) })
		if at.Ready() == nil {
			t.Errorf("%s is ready without its peers", at.cfg.ID)
		}
		// The node refuses requests that it cannot serve, so that callers try another node.
		_, err := ec2v1.NewEC2Client(at.Conn()).CreateVpc(within(t, time.Minute), &ec2v1.CreateVpcRequest{CidrBlock: new("10.8.0.0/16")})
		if status.Code(err) != codes.Unavailable {
			t.Errorf("a write at %s: %v", at.cfg.ID, err)
		}
		c.setCut(false, at)
		c.awaitReady(t, c.nodes...)
	}
}

// A node that hears from the leader but cannot call it also counts as cut off, because the reports of its
// places reach no one.
func TestPlaceLeavesANodeThatNobodyHears(t *testing.T) {
	t.Parallel()
	c := startTrio(t, shortHeartbeat)
	p := c.place(t)
	at := c.carrying(t)
	poll.Until(t, "the place has a version", func() bool { return p.Index() > 0 })
	c.wires.Mute(at.cfg.ID)
	cut := time.Now()
	poll.Until(t, "the leader confirms to the place that it has the newest version", func() bool { return p.Freshness() < time.Since(cut) })
	version := c.write(t, c.leader(t, c.others(at)...))
	poll.Until(t, "the place has what was written after the cut", func() bool { return p.Index() >= version })
}

// While there is no leader at all, a place stays connected to its node.
func TestPlaceStaysWithoutALeader(t *testing.T) {
	t.Parallel()
	c := startTrio(t, shortHeartbeat)
	p := c.place(t)
	at := c.carrying(t)
	poll.Until(t, "the place has a version", func() bool { return p.Index() > 0 })
	c.setCut(true, c.nodes...)
	poll.Until(t, "all nodes know that they are cut off", func() bool {
		for _, n := range c.nodes {
			if !n.contact.lost.Load() {
				return false
			}
		}
		return true
	})
	before := p.streams.Load()
	poll.Never(t, 2*time.Second, "the place opens another stream", func() bool { return p.streams.Load() > before || at.publisher.StreamCount() == 0 })
	c.setCut(false, c.nodes...)
	version := c.write(t, c.leader(t, c.nodes...))
	poll.Until(t, "the place follows again", func() bool { return p.Index() >= version })
}
