package objects

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// holderConn passes HoldContent requests to a node in this process.
type holderConn struct {
	grpc.ClientConnInterface
	node *Objects
}

func (c holderConn) Invoke(ctx context.Context, _ string, in, out any, _ ...grpc.CallOption) error {
	response, err := c.node.HoldContent(ctx, in.(*clusterv1.HoldContentRequest))
	proto.Merge(out.(proto.Message), response)
	return err
}

func TestPromotionNeedsContent(t *testing.T) {
	upload := func(l *lab) {
		l.do("PUT", "http://localhost/one", "", "OK")
		l.do("PUT", "http://localhost/one/report", "x", "OK")
	}
	leader := newLab(t)
	upload(leader)
	// The joining node knows no node to fetch from.
	joiner := newLab(t)
	leader.cfg.Members = func(context.Context) []Member {
		return []Member{{ID: "n1", Voter: true}, {ID: "n2", Conn: holderConn{node: joiner.Objects}}}
	}
	if err := leader.PreparePromotion(t.Context(), "n2"); err == nil || !strings.Contains(err.Error(), "one/report") {
		t.Errorf("promoting a node without the content: %v, want an error that names the object", err)
	}
	upload(joiner)
	if err := leader.PreparePromotion(t.Context(), "n2"); err != nil {
		t.Errorf("promoting a node with the content: %v", err)
	}
}
