package vpcserver

import (
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/topology"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// addAdmission adds to a response which clients may connect to a server. The server gets the results of package topology
// instead of its facts, which would reveal the rules of other accounts.
//
// A server asks for every connection, so the results are cached until a write affects them.
func (s *Servers) addAdmission(response *adminv1.KeepServerResponse, server state.Key) {
	type key state.Key
	s.cacheMu.Lock()
	defer s.cacheMu.Unlock()
	v, _ := s.cache.Advance(s.cfg.Cluster.StaleView())
	proto.Merge(response, state.Memoize(v, key(server), func(v *state.View) *adminv1.KeepServerResponse {
		return admission(v, v.Get(server).GetServer())
	}))
}

func admission(v *state.View, server *statev1.Server) *adminv1.KeepServerResponse {
	m := &adminv1.KeepServerResponse{}
	address, err := netip.ParseAddr(server.GetAddress())
	if err != nil || reach.IsStopped(v, server.GetInstanceId()) {
		return m
	}
	n := reach.Topology(v)
	to, found := topology.Interface(n.VPC(server.GetVpcId()), address)
	if !found {
		return m
	}
	m.SecurityGroups = to.Groups
	m.Routed = to.VPC.GetOnPremises()
	remote := n.RemoteClients(to)
	clients := append(topology.LocalClients(to.VPC), remote...)
	router := topology.Router(to.VPC)
	var ports []uint32
	for _, p := range server.GetPorts() {
		port := p.GetPort()
		ports = append(ports, port)
		sources := n.AdmittedRanges(append(slices.Clip(clients), topology.Host(to.VPC, router)), to, int32(port))
		m.Ingress = append(m.Ingress, &adminv1.Ingress{FromPort: port, ToPort: port, Sources: sources})
		for _, from := range clients {
			if d := decide(v, from, to, port); d != nil {
				m.Decisions = append(m.Decisions, d)
			}
		}
		if d := decide(v, topology.Host(to.VPC, router), to, port); d != nil {
			d.BindAddress = netx.ToLoopback(to.VPC.GetLoopbackOctet(), router).String()
			m.Decisions = append(m.Decisions, d)
		}
	}
	for _, from := range remote {
		client := &adminv1.RemoteClient{Address: from.Address.String(), BindAddress: from.Bind().String(), Ports: ports}
		m.RemoteClients = append(m.RemoteClients, client)
	}
	return m
}

// decide returns the decision for a client, or nil if all its connections pass.
func decide(v *state.View, from, to topology.End, port uint32) *adminv1.ClientDecision {
	hops := reach.Topology(v).Connect(from, to, int32(port))
	obstacle := topology.Obstacle(hops)
	if obstacle.Loss == 0 {
		return nil
	}
	d := &adminv1.ClientDecision{BindAddress: from.Bind().String(), Port: port, Loss: topology.LossAtDestination(from, hops)}
	d.Outage = obstacle.Kind == topology.KindOutage
	isLocal := from.VPC == nil || from.VPC.GetId() == to.VPC.GetId()
	switch {
	case from.Kind == topology.NetworkBalancer && isLocal:
		// The edge has decided already, and only the edge knows the client's preserved address.
		d.Loss = 0
	case obstacle.Kind == topology.KindIngress:
	case isLocal:
		d.Reason = obstacle.String()
	default:
		d.Reason = "the " + obstacle.Kind + " stop it; `postern vpc why` shows the details"
	}
	return d
}
