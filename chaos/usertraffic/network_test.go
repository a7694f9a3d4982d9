package usertraffic

import (
	"maps"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestNetworkSeparatesClientsFromBackends(t *testing.T) {
	failed := func(client, source, name string) *adminv1.Flow {
		return &adminv1.Flow{
			Kind: adminv1.FlowKind_FLOW_KIND_CONNECTION, Client: client, Vpc: "vpc-1", SourceAddress: source, Name: name,
			FailedMsAgo: new(int64(0)),
		}
	}
	flows := []*adminv1.Flow{failed("vpc-1", "10.0.0.5", "shop"), failed("arn:a", "10.0.0.9", "stock"), failed("arn:b", "10.0.0.5", "stock")}
	got := networkOf(flows, nil, time.Now())
	if want := (map[calls.Address]bool{{VPC: "vpc-1", IP: "10.0.0.9"}: true}); !maps.Equal(got.Backends, want) {
		t.Errorf("the backends are %v, want %v", got.Backends, want)
	}
	if len(got.Stalls) != 1 || got.Stalls[0].Destination != "shop" {
		t.Errorf("the stalls are %v, want one for shop", got.Stalls)
	}
}

// A service that polls an API would otherwise lose the requests that overlap another client's.
func TestServerMayBeAClient(t *testing.T) {
	flows := []*adminv1.Flow{{Kind: adminv1.FlowKind_FLOW_KIND_CONNECTION, Client: "vpc-1", Vpc: "vpc-1", SourceAddress: "10.0.0.7"}}
	servers := &adminv1.ListServersResponse{Servers: []*statev1.Server{{VpcId: "vpc-1", Address: "10.0.0.7"}}}
	if got := networkOf(flows, servers, time.Now()); len(got.Backends) != 0 {
		t.Errorf("the backends are %v, want none", got.Backends)
	}
}
