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
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// clusterQueryTimeout limits how long a node may take to ask its edges and DNS servers.
const clusterQueryTimeout = 3 * time.Second

// askFunc sends a query to the edges or DNS servers that are connected to one node.
type askFunc func(context.Context, *clusterv1.AskRequest) (*clusterv1.AskResponse, error)

// clusterQuerier sends a query to the edges or DNS servers of the whole cluster. Each of them is connected to
// one node, so the query goes through every node.
type clusterQuerier struct {
	self     string
	askLocal askFunc
	peers    func(ctx context.Context) ([]cluster.Peer, error)
	dial     func(address string) (grpc.ClientConnInterface, error)
}

func (s *Server) newClusterQuerier() clusterQuerier {
	own := func(ctx context.Context, req *clusterv1.AskRequest) (*clusterv1.AskResponse, error) {
		return &clusterv1.AskResponse{Replies: s.publisher.QueryClients(ctx, req.GetDomain(), req.GetQuery())}, nil
	}
	return clusterQuerier{self: s.cfg.ID, askLocal: own, peers: s.node.Peers, dial: s.peers.Conn}
}

// Ask implements ask.Questions. It asks all nodes at once, and returns early if
// an answer is conclusive.
func (q clusterQuerier) Ask(ctx context.Context, domain syncv1.Domain, query *syncv1.Query) (*ask.Asked, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterQueryTimeout)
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
