package vpchost

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/flow"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// outageCheckTimeout limits how long the check for a warning may delay the program.
const outageCheckTimeout = time.Second

// outageWarning returns a warning if an outage has taken down the client itself, or else an empty string. It needs no
// leader.
func outageWarning(ctx context.Context, admin adminv1.AdminClient, place vpcclient.Placement) string {
	if place.VPC == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(vpcclient.Stale(ctx), outageCheckTimeout)
	defer cancel()
	// Only an outage of the client can stop a connection from the client to itself.
	address := addressInVPC(place).String()
	toItself := &adminv1.Flow{Kind: flow.Connection, Vpc: place.VPC, SourceAddress: address, Address: address}
	response, err := admin.CheckFlows(ctx, &adminv1.CheckFlowsRequest{Flows: []*adminv1.Flow{toItself}})
	if err != nil || len(response.GetFaults()) == 0 || response.GetFaults()[0] == "" {
		return ""
	}
	text := response.GetFaults()[0]
	warning := fmt.Sprintf("the fault %q includes this client, so its connections through the VPC get no response", text)
	if f, err := fault.Parse(text); err == nil && f.Kind != fault.Region && place.Instance == "" {
		warning += "; use --subnet to run the program in a subnet that is up"
	}
	return warning
}

func addressInVPC(place vpcclient.Placement) netip.Addr {
	for _, m := range place.Mappings {
		if address, ok := netx.FromLoopback(m.Octet, []netip.Prefix{m.Prefix}, place.LocalAddr); ok && m.VPC == place.VPC {
			return address
		}
	}
	return place.LocalAddr
}
