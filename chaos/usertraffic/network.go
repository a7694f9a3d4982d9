package usertraffic

import (
	"context"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Network is what the cluster has recorded about the connections of the user's programs.
type Network struct {
	// Backends contains the addresses that only functions use. A server is left out, because it can also call an API on
	// its own account.
	Backends map[calls.Address]bool
	// Stalls contains the last time at which each of the clients' connections or lookups has met an outage.
	Stalls []Stall
}

// Stall is a use of a silenced connection, or a lookup that has failed.
type Stall struct {
	Destination string
	At          time.Time
}

// ReadNetwork reads the cluster's record of the time since began.
func ReadNetwork(ctx context.Context, admin adminv1.AdminClient, began time.Time) (Network, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	flows, err := admin.ListFlows(ctx, &adminv1.ListFlowsRequest{WithinMs: time.Since(began).Milliseconds()})
	if err != nil {
		return Network{}, err
	}
	now := time.Now()
	// Without the list, the servers count as clients, which hides no error.
	servers, _ := admin.ListServers(ctx, &adminv1.ListServersRequest{})
	return networkOf(flows.GetFlows(), servers, now), nil
}

func networkOf(flows []*adminv1.Flow, servers *adminv1.ListServersResponse, now time.Time) Network {
	n := Network{Backends: map[calls.Address]bool{}}
	isServer := map[calls.Address]bool{}
	for _, s := range servers.GetServers() {
		// A server at an instance shares its address with the instance's other programs.
		if s.GetInstanceId() == "" {
			isServer[calls.Address{VPC: s.GetVpcId(), IP: s.GetAddress()}] = true
		}
	}
	sourceOf := func(f *adminv1.Flow) calls.Address { return calls.Address{VPC: f.GetVpc(), IP: f.GetSourceAddress()} }
	var ofClients, ofBackends []*adminv1.Flow
	for _, f := range flows {
		switch {
		case f.GetKind() != adminv1.FlowKind_FLOW_KIND_CONNECTION && f.GetKind() != adminv1.FlowKind_FLOW_KIND_LOOKUP:
		case strings.HasPrefix(f.GetClient(), "arn:") || isServer[sourceOf(f)]:
			ofBackends = append(ofBackends, f)
		default:
			ofClients = append(ofClients, f)
		}
	}
	for _, f := range ofBackends {
		if f.GetVpc() != "" && f.GetSourceAddress() != "" && !isServer[sourceOf(f)] {
			n.Backends[sourceOf(f)] = true
		}
	}
	for _, f := range ofClients {
		delete(n.Backends, sourceOf(f))
	}
	if len(ofClients) == 0 {
		ofClients = ofBackends
	}
	for _, f := range ofClients {
		if f.FailedMsAgo == nil {
			continue
		}
		stall := Stall{Destination: f.GetName(), At: now.Add(-time.Duration(f.GetFailedMsAgo()) * time.Millisecond)}
		if stall.Destination == "" {
			stall.Destination = f.GetAddress()
		}
		n.Stalls = append(n.Stalls, stall)
	}
	return n
}
