package vpcclient

import (
	"net/netip"
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestServersInOverlappingVPCs(t *testing.T) {
	answer := &adminv1.EnsureClientResponse{Servers: []*statev1.Server{
		{VpcId: "own", Address: "10.0.1.4", Ports: []*statev1.ServerPort{{Port: 80, Bind: "127.1.1.4:1000"}}},
		{VpcId: "other", Address: "10.0.1.4", Ports: []*statev1.ServerPort{{Port: 80, Bind: "127.2.1.4:1000"}}},
	}}
	prefix := netip.MustParsePrefix("10.0.0.0/16")
	servers, err := serversOf(answer, []Mapping{{VPC: "own", Prefix: prefix}, {VPC: "other", Prefix: prefix}})
	if got := servers[netip.MustParseAddrPort("10.0.1.4:80")]; err != nil || got.String() != "127.1.1.4:1000" {
		t.Errorf("the address leads to %v (%v), want the server in the client's own VPC", got, err)
	}
}
