package controlplane

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/publish"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/liveness"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

const (
	// lateNodeGrace is how long a query waits for the remaining nodes after every registered process has answered.
	// These nodes can only add a process whose registration has not reached this node yet.
	lateNodeGrace = 25 * time.Millisecond
)

// askFunc sends a query to the edges or DNS servers that are connected to one node.
type askFunc func(context.Context, *clusterv1.AskRequest) (*clusterv1.AskResponse, error)

// clusterQuerier sends a query to the edges or DNS servers of the whole cluster. Each of them is connected to
// one node, so the query goes through every node.
type clusterQuerier struct {
	self     string
	timing   liveness.Source
	askLocal askFunc
	view     func() *state.View
	peers    func(ctx context.Context) ([]cluster.Peer, error)
	dial     func(address string) (grpc.ClientConnInterface, error)
}

func (s *Server) newClusterQuerier() clusterQuerier {
	own := func(ctx context.Context, req *clusterv1.AskRequest) (*clusterv1.AskResponse, error) {
		return &clusterv1.AskResponse{Replies: s.publisher.QueryClients(ctx, req.GetDomain(), req.GetQuery())}, nil
	}
	return clusterQuerier{
		self:     s.cfg.ID,
		askLocal: own,
		view:     s.node.StaleView,
		peers:    s.node.Peers,
		dial:     s.peers.Conn,
		timing:   s.node.Timing,
	}
}

// Ask implements ask.Questions. It asks all nodes at once, and returns early if an answer is conclusive. It also
// returns early once every registered process has answered, so that a hung node does not use up the caller's time.
func (q clusterQuerier) Ask(ctx context.Context, domain syncv1.Domain, query *syncv1.Query) (*ask.Asked, error) {
	ctx, cancel := context.WithTimeout(ctx, q.timing.Duration(liveness.Relay))
	defer cancel()
	peers, err := q.peers(ctx)
	if err != nil {
		return nil, clusterErrorToStatus(err)
	}
	type reply struct {
		node   string
		answer *clusterv1.AskResponse
		err    error
	}
	replies := make(chan reply, len(peers)+1)
	var asking sync.WaitGroup
	send := func(node string, asker askFunc) {
		asking.Go(func() {
			answer, err := asker(ctx, &clusterv1.AskRequest{Domain: domain, Query: query})
			replies <- reply{node, answer, err}
		})
	}
	send(q.self, q.askLocal)
	for _, p := range peers {
		if p.ID != q.self {
			send(p.ID, q.askFuncForPeer(p.Address))
		}
	}
	go func() { asking.Wait(); close(replies) }()
	asked := &ask.Asked{Silent: map[string]string{}}
	for r := range replies {
		if r.err != nil {
			asked.Silent[r.node] = status.Convert(r.err).Message()
			continue
		}
		for _, one := range r.answer.GetReplies() {
			if publish.IsConclusiveAnswer(one.GetAnswer()) {
				return &ask.Asked{Replies: []*clusterv1.Reply{one}}, nil
			}
		}
		asked.Replies = append(asked.Replies, r.answer.GetReplies()...)
		if asked.IsComplete(q.view(), domain) {
			time.AfterFunc(lateNodeGrace, cancel)
		}
	}
	return asked, nil
}

func (q clusterQuerier) askFuncForPeer(address string) askFunc {
	return func(ctx context.Context, req *clusterv1.AskRequest) (*clusterv1.AskResponse, error) {
		conn, err := q.dial(address)
		if err != nil {
			return nil, err
		}
		return clusterv1.NewPeerClient(conn).Ask(ctx, req)
	}
}

// otherNodes returns the addresses of all nodes but this one.
func (s *Server) otherNodes(ctx context.Context) ([]string, error) {
	peers, err := s.node.Peers(ctx)
	if err != nil {
		return nil, clusterErrorToStatus(err)
	}
	var addresses []string
	for _, p := range peers {
		if p.ID != s.cfg.ID {
			addresses = append(addresses, p.Address)
		}
	}
	return addresses, nil
}
