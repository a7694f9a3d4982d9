package target

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/netx/localhost"
	"github.com/posternhq/postern/internal/usageerr"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// Route describes how a client reaches an API.
type Route struct {
	// Client is the network configuration of the client.
	Client vpcclient.Placement
	// Endpoints lists all VPC endpoints for APIs in the caller's account and region.
	Endpoints []*ec2v1.VpcEndpoint
	// Through is the id of the endpoint that requests use. It is empty for a public API.
	Through string
	// Edges holds the connections to the edges. The owner of the Route closes it.
	Edges *traffic.Client

	// unserved lists the endpoint's addresses in availability zones that no edge serves, as HOST:PORT.
	unserved []string
	// hasPrivateDNS is true if the API's name should lead the client to the endpoint.
	hasPrivateDNS bool
	// apiHost is the host of the cluster's API address.
	apiHost string
}

// Connect finds the way to the API, and opens a connection to each edge that serves the API. The argument
// places lists the cluster's edges and DNS servers. It is empty if the caller may not list them.
func (c *Caller) Connect(ctx context.Context, api *API, places []*adminv1.Place) (*Route, error) {
	ec2 := ec2v1.NewEC2Client(c.Conn)
	r := &Route{apiHost: c.Cluster.APIHost()}
	from := Internet
	var err error
	switch {
	case api.Private:
		if r.Endpoints, err = apiEndpoints(ctx, ec2); err != nil {
			return nil, err
		}
		if from, err = c.clientVPC(r.Endpoints, api); err != nil {
			return nil, err
		}
	case c.Endpoint != "" || c.From != "" && c.From != Internet:
		return nil, usageerr.Errorf("--from and --endpoint are for private APIs, but %s is public", api.ID)
	}
	if r.Client, err = c.placeClient(ctx, from); err != nil {
		return nil, err
	}
	config, err := c.trafficConfig(ctx, r, api.Request)
	if err != nil {
		return nil, err
	}
	edges := edgesAmong(places)
	if api.Private {
		err = c.useEndpoint(ctx, ec2, api, r, edges, &config)
	} else {
		r.usePublicAddresses(edges, &config)
	}
	if err != nil {
		return nil, err
	}
	config.Unserved = r.unserved
	r.Edges = traffic.New(config)
	if last := r.Edges.ConnectToAllEdges(ctx); last.Outcome != history.OK {
		r.Edges.Close()
		hint := "`postern status` shows the edges"
		switch {
		case api.Private:
			hint = fmt.Sprintf("`%s` explains the network path", r.whyCommand(from, r.Through))
		case r.Client.Real:
			hint += ", whose --listen-public must be an address that this machine can reach"
		}
		return nil, fmt.Errorf("no edge responds to %s: %s; %s", api.Request, last.Error, hint)
	}
	return r, nil
}

// whyCommand returns the command that explains the client's path to a target.
func (r *Route) whyCommand(from, target string) string {
	command := "postern vpc why " + from + " " + target
	if source := r.Client.RealSource(); source != "" {
		command += " --source " + source
	}
	return command
}

// DescribeOtherEndpoints returns a sentence about the endpoints for APIs that get no requests, if there are any.
func (r *Route) DescribeOtherEndpoints() []string {
	var others []string
	for _, e := range r.Endpoints {
		if e.GetVpcEndpointId() != r.Through {
			others = append(others, e.GetVpcEndpointId())
		}
	}
	if len(others) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Requests went only through %s, and not through %s. Choose the endpoint with --endpoint.",
		r.Through, wording.ShortList(others))}
}

// apiEndpoints returns the VPC endpoints for APIs in the caller's account and region.
func apiEndpoints(ctx context.Context, ec2 ec2v1.EC2Client) ([]*ec2v1.VpcEndpoint, error) {
	all, err := ec2.DescribeVpcEndpoints(ctx, &ec2v1.DescribeVpcEndpointsRequest{})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all.GetVpcEndpoints(), func(e *ec2v1.VpcEndpoint) bool {
		return !servicehost.ServesAPIs(e.GetServiceName()) || len(e.GetNetworkInterfaceIds()) == 0
	}), nil
}

// clientVPC returns the VPC from which a private API is called.
func (c *Caller) clientVPC(endpoints []*ec2v1.VpcEndpoint, api *API) (string, error) {
	var vpcs []string
	for _, e := range endpoints {
		if c.Endpoint == "" || c.Endpoint == e.GetVpcEndpointId() {
			vpcs = append(vpcs, e.GetVpcId())
		}
	}
	slices.Sort(vpcs)
	vpcs = slices.Compact(vpcs)
	switch {
	case len(vpcs) == 0 && c.Endpoint != "":
		return "", fmt.Errorf("--endpoint %s: there is no such endpoint for execute-api in %s", wording.Word(c.Endpoint), api.Region)
	case len(vpcs) == 0:
		return "", fmt.Errorf("%s is a private API, but no VPC in %s has an endpoint for execute-api; "+
			"create one with `aws ec2 create-vpc-endpoint`", api.ID, api.Region)
	case c.From == Internet:
		return "", usageerr.Errorf("--from internet: %s is a private API, so it must be called from a VPC", api.ID)
	case c.From != "":
		return c.From, nil
	case len(vpcs) > 1:
		return "", usageerr.Errorf("several VPCs have an endpoint for APIs: choose one with --from, such as %s", strings.Join(vpcs, " or "))
	}
	return vpcs[0], nil
}

// useEndpoint chooses the endpoint for a private API. It sets the addresses of the endpoint and the
// edges that listen on them in config.
func (c *Caller) useEndpoint(
	ctx context.Context, ec2 ec2v1.EC2Client, api *API, r *Route, edges []*adminv1.Place, config *traffic.Config,
) error {
	endpoint := c.chooseEndpoint(r, api)
	if endpoint == nil {
		return usageerr.Errorf("%s has no endpoint for APIs: name the endpoint that its clients use with --endpoint", wording.Word(c.From))
	}
	r.Through = endpoint.GetVpcEndpointId()
	r.hasPrivateDNS = endpoint.GetPrivateDnsEnabled() && endpoint.GetVpcId() == r.Client.VPC && endpoint.GetState() == "available"
	interfaces, err := ec2.DescribeNetworkInterfaces(ctx, &ec2v1.DescribeNetworkInterfacesRequest{
		NetworkInterfaceIds: endpoint.GetNetworkInterfaceIds(),
	})
	if err != nil {
		return err
	}
	for _, eni := range interfaces.GetNetworkInterfaces() {
		address := net.JoinHostPort(eni.GetPrivateIpAddress(), "443")
		if isServed := addEdgesOf(eni, address, edges, config); isServed || len(edges) == 0 {
			config.Addresses = append(config.Addresses, address)
		} else {
			r.unserved = append(r.unserved, address)
		}
	}
	if len(config.Addresses) == 0 {
		return errors.New("no edge serves an availability zone of the endpoint " + r.Through +
			": start an edge with --az for its zone, or with --endpoint-listener for its address; " +
			"edges behind a load balancer with the PROXY protocol cannot be measured")
	}
	return nil
}

// addEdgesOf adds the edges that serve an interface of an endpoint to config, and reports whether there are any.
func addEdgesOf(eni *ec2v1.NetworkInterface, address string, edges []*adminv1.Place, config *traffic.Config) (isServed bool) {
	if config.AddressesOf == nil {
		config.AddressesOf = map[string][]string{}
	}
	for _, edge := range edges {
		if serves(edge, eni) {
			isServed = true
			config.AddressesOf[edge.GetId()] = append(config.AddressesOf[edge.GetId()], address)
		}
	}
	config.Edges = slices.Sorted(maps.Keys(config.AddressesOf))
	return isServed
}

// canResolve reports whether this process can ask the client's resolver. On a real network, the machine's own DNS decides.
func (r *Route) canResolve() bool { return !r.Client.Real && r.Client.Resolver.Port() != 0 }

// chooseEndpoint returns the endpoint that --endpoint names, or else an endpoint in the client's VPC. It
// prefers the endpoint that the API's default name resolves to, and then an associated endpoint.
func (c *Caller) chooseEndpoint(r *Route, api *API) *ec2v1.VpcEndpoint {
	var chosen *ec2v1.VpcEndpoint
	for _, e := range r.Endpoints {
		switch {
		case c.Endpoint != "":
			if e.GetVpcEndpointId() == c.Endpoint {
				return e
			}
		case e.GetVpcId() != r.Client.VPC:
		case e.GetPrivateDnsEnabled():
			return e
		case chosen == nil || slices.Contains(api.AssociatedEndpoints, e.GetVpcEndpointId()):
			chosen = e
		}
	}
	return chosen
}

// serves reports whether an edge accepts the connections to a network interface of an endpoint.
func serves(edge *adminv1.Place, eni *ec2v1.NetworkInterface) bool {
	return partition.Covers(zonesOf(edge), eni.GetAvailabilityZone()) ||
		slices.Contains(edge.GetForwardedAddresses(), eni.GetPrivateIpAddress())
}

// zonesOf returns the availability zones in which an edge listens. The list is empty if it listens in all.
func zonesOf(edge *adminv1.Place) []string {
	return strings.FieldsFunc(edge.GetAz(), func(r rune) bool { return r == ',' })
}

// publicAddress is the address that the names of public APIs resolve to. All edges share it.
const publicAddress = "127.0.0.1:443"

// usePublicAddresses sets the edges that serve public APIs, and their addresses, in config.
func (r *Route) usePublicAddresses(edges []*adminv1.Place, config *traffic.Config) {
	for _, edge := range edges {
		if edge.GetAddress() != "" {
			config.Edges = append(config.Edges, edge.GetId())
			config.Addresses = append(config.Addresses, r.addressOf(edge))
		}
	}
	if len(config.Addresses) > 0 && r.Client.Via == nil {
		config.Dial = dialDirectly
		if !r.Client.Real {
			config.DialShared = func(ctx context.Context, network, _ string) (net.Conn, error) {
				return r.Client.Dial(ctx, network, publicAddress)
			}
		}
		return
	}
	config.Addresses = []string{publicAddress}
}

// addressOf turns the address on which a place listens into an address to dial. If the place listens on all addresses
// of an unknown machine, that machine is assumed to be the one that serves the cluster's API.
func (r *Route) addressOf(p *adminv1.Place) string {
	host := r.apiHost
	switch {
	case !r.Client.Real:
	case p.GetHost() != "":
		host = p.GetHost()
	case localhost.Is(host) && r.Client.LocalAddr.IsValid():
		host = r.Client.LocalAddr.String()
	}
	return netx.OnHost(p.GetAddress(), host)
}

// dialFrom returns a Dialer with a source address. The zero Addr leaves the choice to the system.
func dialFrom(source netip.Addr) traffic.Dialer {
	if !source.IsValid() {
		return dialDirectly
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return netx.Host().Dial(ctx, network, address, netx.From(source))
	}
}

func dialDirectly(ctx context.Context, network, address string) (net.Conn, error) {
	return netx.Host().Dial(ctx, network, address)
}
