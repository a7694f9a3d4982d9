package snapshot

import (
	"net/netip"
	"time"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/netx"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const kindBalancer = "balancer"

// internetClient is the address from which clients on the simulated internet connect.
var internetClient = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// balancer publishes a load balancer with its target groups and certificates.
func (b *Builder) balancer(v *state.View, n *network, r *statev1.Record) {
	lb := reach.BalancerOf(v, r)
	if lb == nil {
		return
	}
	arn := lb.GetBalancer().GetLoadBalancerArn()
	m := &edgev1.Balancer{Id: balancing.ResourceOf(arn)[3], Arn: arn, Attributes: balancing.BalancerAttributes(lb.LoadBalancer)}
	for i, node := range lb.Nodes {
		m.Interfaces = append(m.Interfaces, &edgev1.BalancerInterface{
			Id:          lb.GetInterfaces()[i].GetId(),
			Zone:        node.Zone(),
			BindAddress: node.Bind().String(),
		})
	}
	clients := possibleClients(v, lb.Nodes[0].VPC())
	for _, l := range lb.GetListeners() {
		listener := &edgev1.BalancerListener{
			Port:       uint32(l.GetListener().GetPort()),
			Protocol:   l.GetListener().GetProtocol(),
			Entrances:  b.entrances(n, lb, clients, l.GetListener().GetPort()),
			Rules:      balancing.Rules(l),
			SslPolicy:  l.GetListener().GetSslPolicy(),
			Attributes: l.GetAttributes(),
		}
		for _, policy := range l.GetListener().GetAlpnPolicy() {
			listener.AlpnPolicy = policy
		}
		for _, arn := range balancing.Certificates(l) {
			if c := b.certificate(balancing.Beside(v, r, arn)); c != nil {
				listener.Certificates = append(listener.Certificates, c)
			}
		}
		m.Listeners = append(m.Listeners, listener)
	}
	for _, arn := range balancing.Groups(lb.LoadBalancer) {
		m.Groups = append(m.Groups, b.targetGroup(v, lb, balancing.Beside(v, r, arn).GetTargetGroup()))
	}
	b.Offer(kindBalancer+"/"+m.Id, lb.GetBalancer().GetVpcId(), m)
}

// possibleClients returns the network interfaces in a VPC and in the VPCs that are connected to it.
func possibleClients(v *state.View, vpc *statev1.Key) []reach.Interface {
	var all []reach.Interface
	for r := range v.List(statev1.Type_TYPE_NETWORK_INTERFACE, vpc.GetAccount(), vpc.GetRegion(), vpc.GetId()+"/") {
		if at, ok := reach.At(v, vpc, r.GetNetworkInterface()); ok {
			all = append(all, at)
		}
	}
	for _, at := range reach.RemoteInterfaces(v, vpc) {
		all = append(all, at)
	}
	return all
}

// entrances returns the sockets of a listener, each with the clients that can connect to it.
func (b *Builder) entrances(n *network, lb *reach.Balancer, clients []reach.Interface, port int32) []*edgev1.Entrance {
	var all []*edgev1.Entrance
	for i, node := range lb.Nodes {
		eni := lb.GetInterfaces()[i]
		private := &edgev1.Entrance{Socket: lb.Socket(eni.GetAddress(), port), InterfaceId: eni.GetId(), Clients: map[string]string{}}
		for _, client := range clients {
			if lb.From(client, node, port).Passes() {
				private.Clients[client.Bind().String()] = client.Address().String()
			}
		}
		for _, text := range n.routed[node.VPC().GetId()] {
			if address, err := netip.ParseAddr(text); err == nil && lb.FromOutside(address, node, port, false).Passes() {
				private.Clients[b.bind(netx.OnPremOctet, text)] = text
			}
		}
		if b.AsIs {
			private.Cidrs = lb.IngressRanges(port)
		} else if leg := lb.FromPrivateLink(node, port); leg.Passes() && lb.GetBalancer().GetType() == balancing.Network {
			private.Clients[leg.From.String()] = eni.GetAddress()
		}
		all = append(all, private)
		if eni.GetPublicAddress() == "" {
			continue
		}
		public := &edgev1.Entrance{Socket: lb.Socket(eni.GetPublicAddress(), port), InterfaceId: eni.GetId()}
		if lb.FromOutside(internetClient, node, port, true).Passes() {
			// Clients in VPCs reach a public address through the internet too.
			public.Cidrs = []string{"127.0.0.0/8"}
		}
		all = append(all, public)
	}
	return all
}

// certificate returns a listener's certificate, or nil if it cannot be served.
func (b *Builder) certificate(r *statev1.Record) *edgev1.BalancerCertificate {
	c := r.GetAcmCertificate()
	m := &edgev1.BalancerCertificate{Names: c.GetDetail().GetSubjectAlternativeNames()}
	switch {
	case c == nil:
		return nil
	case c.GetPrivateKey() == nil:
		return m
	case b.cfg.Keyring == nil:
		return nil
	}
	k := r.GetKey()
	key, err := identity.ImportedKey.Open(b.cfg.Keyring, k.GetAccount(), k.GetRegion(), k.GetId(), c.GetPrivateKey())
	if err != nil {
		b.cfg.Logger.Warn("can't decrypt the key of an imported certificate; load balancers will not serve it",
			"certificate", c.GetDetail().GetCertificateArn(), "error", err)
		return nil
	}
	m.Chain = c.GetChain()
	m.PrivateKey = key
	return m
}

// minCheckInterval keeps a fast DNS clock from flooding targets with health checks.
const minCheckInterval = 100 * time.Millisecond

func (b *Builder) targetGroup(v *state.View, lb *reach.Balancer, g *statev1.TargetGroup) *edgev1.TargetGroup {
	m := &edgev1.TargetGroup{
		Group:      g.GetGroup(),
		Attributes: balancing.GroupAttributes(g),
		Instant:    v.Settings().GetDnsProfile() == "instant",
	}
	if speed := b.clock.Speed; speed > 0 {
		interval := time.Duration(g.GetGroup().GetHealthCheckIntervalSeconds()) * time.Second
		m.CheckInterval = int64(max(time.Duration(float64(interval)/speed), minCheckInterval))
	}
	for _, t := range g.GetTargets() {
		if !balancing.IsInUse(lb.LoadBalancer, t) {
			continue
		}
		target := &edgev1.Target{
			Address: t.GetId(),
			Port:    uint32(t.GetPort()),
			Traffic: map[string]*edgev1.Path{},
			Checks:  map[string]*edgev1.Path{},
		}
		if zone := t.GetAvailabilityZone(); zone != balancing.AllZones {
			target.Zone = zone
		}
		for i, node := range lb.Nodes {
			id := lb.GetInterfaces()[i].GetId()
			target.Traffic[id] = lb.Target(node, t.GetId(), t.GetPort()).Path()
			target.Checks[id] = lb.Target(node, t.GetId(), balancing.CheckPort(g.GetGroup(), t)).Path()
		}
		m.Targets = append(m.Targets, target)
	}
	return m
}
