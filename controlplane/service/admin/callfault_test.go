package admin

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// countingNode is a node that has refused two calls. Its address says whether it is up, down or restarted.
type countingNode struct {
	grpc.ClientConnInterface
	address string
}

func (n countingNode) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	if n.address == "down" {
		return errors.New("connection refused")
	}
	counts := &adminv1.ListDnsFaultsResponse{AffectedCalls: map[string]uint64{"ec2": 2}, Incomplete: n.address == "restarted"}
	proto.Merge(reply.(proto.Message), counts)
	return nil
}

func TestAffectedCallsOfAllNodes(t *testing.T) {
	for _, c := range []struct {
		others                []string
		isLocal, isIncomplete bool
		want                  uint64
	}{
		{},
		{others: []string{"up", "up"}, want: 4},
		{others: []string{"down", "up"}, want: 2, isIncomplete: true},
		{others: []string{"restarted", "up"}, want: 4, isIncomplete: true},
		{others: []string{"down", "up"}, isLocal: true},
	} {
		a := &server{}
		a.cfg.Peer = func(address string) (grpc.ClientConnInterface, error) { return countingNode{address: address}, nil }
		if c.others != nil {
			a.cfg.OtherNodes = func(context.Context) ([]string, error) { return c.others, nil }
		}
		got := &adminv1.ListDnsFaultsResponse{}
		a.addAffectedCalls(t.Context(), &adminv1.ListDnsFaultsRequest{Local: c.isLocal}, got)
		if got.GetAffectedCalls()["ec2"] != c.want || got.GetIncomplete() != c.isIncomplete {
			t.Errorf("got %v, want %+v", got, c)
		}
	}
}
