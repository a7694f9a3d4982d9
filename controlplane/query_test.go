package controlplane

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/liveness"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// asking is a node that answers questions with a function.
type asking struct {
	clusterv1.UnimplementedPeerServer
	ask askFunc
}

func (a asking) Ask(ctx context.Context, req *clusterv1.AskRequest) (*clusterv1.AskResponse, error) {
	return a.ask(ctx, req)
}

// A decision is found on whichever node its edge is connected to, even if another node does not respond. If
// the decision is not found, the result contains everything that the search learned.
func TestAskAcrossNodes(t *testing.T) {
	holds := func(id, edge string) askFunc {
		return func(_ context.Context, req *clusterv1.AskRequest) (*clusterv1.AskResponse, error) {
			r := &clusterv1.Reply{Carrier: edge, Answer: &syncv1.Answer{Message: &syncv1.Answer_Search{Search: &edgev1.DecisionSearch{}}}}
			if req.GetDomain() == syncv1.Domain_DOMAIN_EDGE && req.GetQuery().GetDecision() == id {
				r.Answer = &syncv1.Answer{Message: &syncv1.Answer_Decision{Decision: &edgev1.Decision{Id: id}}}
			}
			return &clusterv1.AskResponse{Replies: []*clusterv1.Reply{r}}, nil
		}
	}
	const unknown = "cccccccccc"
	hangs := make(chan struct{})
	askers := map[string]askFunc{
		"n1": holds("aaaaaaaaaa", "edge1"),
		"n2": holds("bbbbbbbbbb", "edge2"),
		"n3": func(context.Context, *clusterv1.AskRequest) (*clusterv1.AskResponse, error) {
			return nil, status.Error(codes.Unavailable, "stopping")
		},
		"n4": func(ctx context.Context, req *clusterv1.AskRequest) (*clusterv1.AskResponse, error) {
			if req.GetQuery().GetDecision() == unknown { // earlier questions may arrive late
				close(hangs)
			}
			<-ctx.Done()
			return nil, status.FromContextError(ctx.Err()).Err()
		},
	}
	d := clusterQuerier{self: "n1", askLocal: askers["n1"], view: registered(t, "edge", "edge1", "edge2", "edge4")}
	d.dial = func(address string) (grpc.ClientConnInterface, error) {
		return grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	}
	var members []cluster.Peer
	d.peers = func(context.Context) ([]cluster.Peer, error) { return members, nil }
	for id, f := range askers {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer()
		clusterv1.RegisterPeerServer(server, asking{ask: f})
		go func() { _ = server.Serve(listener) }()
		t.Cleanup(server.Stop)
		members = append(members, cluster.Peer{ID: id, Address: listener.Addr().String()})
	}
	query := func(ctx context.Context, id string) (*ask.Asked, error) {
		return d.Ask(ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Decision{Decision: id}})
	}
	for id, edge := range map[string]string{"aaaaaaaaaa": "edge1", "bbbbbbbbbb": "edge2"} {
		if f, err := query(t.Context(), id); err != nil || len(f.Replies) != 1 || f.Replies[0].GetCarrier() != edge || f.Replies[0].GetAnswer().GetDecision() == nil {
			t.Errorf("Ask(%s) = %v, %v; want one decision, from %s", id, f, err, edge)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		<-hangs
		cancel()
	}()
	f, err := query(ctx, unknown)
	if err != nil || len(f.Replies) > 2 || f.Silent["n4"] != "context canceled" {
		t.Errorf("cancelled Ask = %v, %v; want at most 2 replies, and n4 silent because of the cancellation", f, err)
	}
	d.peers = func(context.Context) ([]cluster.Peer, error) { return nil, errors.New("no group yet") }
	if _, err := query(t.Context(), "aaaaaaaaaa"); status.Code(err) != codes.Unavailable {
		t.Errorf("without a group: %v", err)
	}
}

// registered returns a source of a View that contains a place of the given kind for each process.
func registered(t *testing.T, kind string, processes ...string) func() *state.View {
	t.Helper()
	node := servicetest.NewCluster()
	for _, id := range processes {
		key := state.Key{Type: statev1.Type_TYPE_PLACE, ID: id}
		node.Put(t, state.NewRecord(key, &statev1.Place{Id: id, Carrier: id, Kind: kind}))
	}
	return node.StaleView
}

// hungConn is a connection to a node that never responds.
type hungConn struct{ grpc.ClientConnInterface }

func (hungConn) Invoke(ctx context.Context, _ string, _, _ any, _ ...grpc.CallOption) error {
	<-ctx.Done()
	return ctx.Err()
}

// A hung node is never listed as an edge or a DNS server, and a query waits for the node only while a registered
// process has not answered.
func TestAskWithHungNode(t *testing.T) {
	q := clusterQuerier{
		self: "n1",
		askLocal: func(context.Context, *clusterv1.AskRequest) (*clusterv1.AskResponse, error) {
			return &clusterv1.AskResponse{Replies: []*clusterv1.Reply{{Carrier: "near", Answer: &syncv1.Answer{}}}}, nil
		},
		peers: func(context.Context) ([]cluster.Peer, error) { return []cluster.Peer{{ID: "n1"}, {ID: "n2"}}, nil },
		dial:  func(string) (grpc.ClientConnInterface, error) { return hungConn{}, nil },
	}
	domains := map[string]syncv1.Domain{"edge": syncv1.Domain_DOMAIN_EDGE, "authority": syncv1.Domain_DOMAIN_DNS}
	for kind, domain := range domains {
		for wait, silent := range map[time.Duration][]string{lateNodeGrace: nil, q.timing.Duration(liveness.Relay): {"far"}} {
			q.view = registered(t, kind, append(silent, "near")...)
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				asked, err := q.Ask(t.Context(), domain, &syncv1.Query{})
				if err != nil {
					t.Fatal(err)
				}
				missed := ask.Unreached(q.view(), asked, kind, func(process string) bool { return process == "near" })
				if took := time.Since(began); took != wait || !slices.Equal(slices.Sorted(maps.Keys(missed)), silent) {
					t.Errorf("%s: missed %v after %v of simulated time, want %v after %v", kind, missed, took, silent, wait)
				}
			})
		}
	}
}
