package vpchost

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// leaderlessAdmin serves only stale reads. faults holds the outage at each address.
type leaderlessAdmin struct {
	adminv1.AdminClient
	faults     map[string]string
	dnsProfile string
}

func refuseUnlessStale(ctx context.Context) error {
	if md, _ := metadata.FromOutgoingContext(ctx); !slices.Contains(md.Get("x-postern-consistency"), "stale") {
		return status.Error(codes.Unavailable, "no leader")
	}
	return nil
}

func (a leaderlessAdmin) CheckFlows(
	ctx context.Context, req *adminv1.CheckFlowsRequest, _ ...grpc.CallOption,
) (*adminv1.CheckFlowsResponse, error) {
	if err := refuseUnlessStale(ctx); err != nil {
		return nil, err
	}
	return &adminv1.CheckFlowsResponse{Faults: []string{a.faults[req.GetFlows()[0].GetSourceAddress()]}}, nil
}

func TestOutageWarning(t *testing.T) {
	admin := leaderlessAdmin{faults: map[string]string{"10.0.0.5": "zone us-west-2a down", "10.0.1.5": "region us-west-2 down"}}
	for address, subnetHelps := range map[string]bool{"10.0.0.5": true, "10.0.1.5": false, "10.0.2.5": false} {
		got := outageWarning(t.Context(), admin, vpcclient.Placement{VPC: "vpc-1", LocalAddr: netip.MustParseAddr(address)})
		want := admin.faults[address]
		if (got == "") != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "--subnet") != subnetHelps {
			t.Errorf("under the fault %q: got the warning %q", want, got)
		}
	}
}
