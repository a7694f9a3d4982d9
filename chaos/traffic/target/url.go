package target

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/headerlines"
	"github.com/posternhq/postern/internal/usageerr"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// URL is a URL of the cluster, such as that of a custom domain or a load balancer, with the request to send to it.
type URL struct {
	Request traffic.Request
	// text is the URL as the user gave it.
	text string
	port uint16
}

// ParseURL parses a URL, and completes the request with the URL's host and path.
func ParseURL(text string, request traffic.Request) (URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return URL{}, usageerr.Errorf("%q: a URL must begin with https:// or http://, followed by a host name", text)
	}
	request.Host = u.Host
	request.Path = u.RequestURI()
	request.Plain = u.Scheme == "http"
	defaultPort := "443"
	if request.Plain {
		defaultPort = "80"
	}
	port, err := strconv.ParseUint(cmp.Or(u.Port(), defaultPort), 10, 16)
	if err != nil {
		return URL{}, usageerr.Errorf("%q: the port must be at most 65535", text)
	}
	return URL{Request: request, text: text, port: uint16(port)}, nil
}

// OpenURL connects to a URL. The target's client lists no edges if the URL does not lead directly to edges, as with a
// load balancer.
func (c *Caller) OpenURL(ctx context.Context, u URL) (*Target, error) {
	places, err := c.listPlaces(ctx)
	if err != nil {
		return nil, err
	}
	from, paths, err := c.resolveURL(ctx, u)
	if err != nil {
		return nil, err
	}
	addresses := addressesOf(paths, u.port)
	r := &Route{apiHost: c.Cluster.APIHost()}
	if r.Client, err = c.placeClient(ctx, from); err != nil {
		return nil, err
	}
	config, err := c.trafficConfig(ctx, r, u.Request)
	if err != nil {
		return nil, err
	}
	for _, address := range addresses {
		if !r.Client.Simulates(address) {
			return nil, fmt.Errorf("%s leads to %s, where nothing of this cluster listens", u.text, address)
		}
		config.Addresses = append(config.Addresses, address.String())
	}
	edges := edgesAmong(places)
	switch {
	case slices.ContainsFunc(addresses, r.Client.IsBalancer):
	case slices.Equal(config.Addresses, []string{publicAddress}):
		config.Addresses = nil
		r.usePublicAddresses(edges, &config)
	default:
		if err := addEdgesAt(ctx, ec2v1.NewEC2Client(c.Conn), addresses, edges, &config); err != nil {
			return nil, err
		}
	}
	client := traffic.New(config)
	if last := client.ConnectToAllEdges(ctx); last.Outcome != history.OK {
		client.Close()
		return nil, fmt.Errorf("%s does not respond: %s; `%s` explains the path", u.text, last.Error, r.whyCommand(from, u.text))
	}
	target := &Target{Client: client, Addresses: client.Addresses(), IsURL: true}
	ExcludeAll(&target.Found, r.Client.DescribeUncovered(target.Addresses))
	if _, err := netip.ParseAddr((&url.URL{Host: u.Request.Host}).Hostname()); err != nil && r.canResolve() {
		target.Name = client.UseName(&r.Client, u.port)
	}
	addPathDoubts(&target.Found, paths, u.Request)
	target.describeStage(c.stageOfURL(ctx, u.Request))
	target.checkName(ctx, adminv1.NewAdminClient(c.Conn), u.Request.Host, r.Client.VPC)
	return target, nil
}

// checkName finds out whether a client in a VPC, or outside all VPCs, will soon get other addresses for a host.
func (t *Target) checkName(ctx context.Context, admin adminv1.AdminClient, host, vpc string) {
	name := (&url.URL{Host: host}).Hostname()
	if _, err := netip.ParseAddr(name); err == nil {
		return
	}
	question := &dnsv1.Question{Name: name, Type: "A", Place: cmp.Or(vpc, "public"), FollowRules: true}
	explained, err := admin.ExplainName(ctx, &adminv1.ExplainNameRequest{Question: question})
	if err != nil {
		t.Found.Exclude("A change of %s may still be propagating. The DNS servers could not be asked: %s.",
			name, status.Convert(err).Message())
	}
	for _, server := range explained.GetServers() {
		for _, place := range server.GetExplanation().GetPlaces() {
			if place.GetChangesAt() != 0 && !place.GetNotBefore() {
				t.Found.Require("The URL's name has its final addresses").Miss(
					"A change of %s is still propagating, so the load may have gone to old addresses. Run `postern wait` first.", name)
				return
			}
		}
	}
}

// stageOfURL returns the settings of the stage that a request to an API's own host name calls. It returns nil for any
// other request, and if the caller may not read the stage.
func (c *Caller) stageOfURL(ctx context.Context, request traffic.Request) *stageSettings {
	label, domain, _ := strings.Cut(request.Host, ".")
	config, err := c.AWS(ctx)
	if err != nil || !strings.HasPrefix(domain, partition.APIDomain(config.Region)) {
		return nil
	}
	id, _, _ := strings.Cut(label, "-")
	path, _, _ := strings.Cut(request.Path, "?")
	name, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	stage, err := apigateway.NewFromConfig(config).GetStage(ctx, &apigateway.GetStageInput{RestApiId: &id, StageName: &name})
	if err != nil {
		return nil
	}
	return new(settingsOf(stage))
}

// resolveURL returns the client's location, and the URL's paths from there. Without c.From, it tries the only
// VPC that has an endpoint for APIs, and then the internet.
func (c *Caller) resolveURL(ctx context.Context, u URL) (string, *adminv1.ExplainConnectionResponse, error) {
	candidates := []string{cmp.Or(c.From, Internet)}
	if c.From == "" {
		endpoints, err := apiEndpoints(ctx, ec2v1.NewEC2Client(c.Conn))
		if err != nil {
			return "", nil, err
		}
		if vpc, err := c.clientVPC(endpoints, &API{}); err == nil {
			candidates = []string{vpc, Internet}
		}
	}
	var summary string
	for i, from := range candidates {
		question := u.questionFrom(from)
		answer, err := adminv1.NewAdminClient(c.Conn).ExplainConnection(ctx, question)
		if err != nil {
			return "", nil, err
		}
		if len(addressesOf(answer, u.port)) > 0 {
			if answer.GetVerdict() != adminv1.Verdict_VERDICT_STOPPED || i == len(candidates)-1 || !c.reachedFromInternet(ctx, u) {
				return from, answer, nil
			}
		}
		summary = answer.GetSummary()
	}
	return "", nil, fmt.Errorf("%s has no address from %s; choose the client's VPC with --from. %s",
		u.text, strings.Join(candidates, " or "), summary)
}

// questionFrom asks for a dry run of the request. It includes the headers, because routing rules can depend on them.
func (u URL) questionFrom(client string) *adminv1.ExplainConnectionRequest {
	return &adminv1.ExplainConnectionRequest{
		Client:  client,
		Target:  u.text,
		Method:  u.Request.Method,
		Headers: headerlines.Join(u.Request.Header),
	}
}

// reachedFromInternet reports whether nothing is known to stop a request to the URL from outside every VPC.
func (c *Caller) reachedFromInternet(ctx context.Context, u URL) bool {
	question := u.questionFrom(Internet)
	answer, err := adminv1.NewAdminClient(c.Conn).ExplainConnection(ctx, question)
	return err == nil && answer.GetVerdict() != adminv1.Verdict_VERDICT_STOPPED
}

// addressesOf returns the distinct addresses of an explanation's paths.
func addressesOf(answer *adminv1.ExplainConnectionResponse, port uint16) []netip.AddrPort {
	var addresses []netip.AddrPort
	for _, path := range answer.GetPaths() {
		if ip, err := netip.ParseAddr(path.GetAddress()); err == nil {
			addresses = append(addresses, netip.AddrPortFrom(ip, port))
		}
	}
	slices.SortFunc(addresses, netip.AddrPort.Compare)
	return slices.Compact(addresses)
}

// addEdgesAt adds the edges that serve those of the addresses that belong to the caller's endpoints for APIs.
func addEdgesAt(
	ctx context.Context, ec2 ec2v1.EC2Client, addresses []netip.AddrPort, edges []*adminv1.Place, config *traffic.Config,
) error {
	endpoints, err := apiEndpoints(ctx, ec2)
	if err != nil || len(endpoints) == 0 {
		return err
	}
	query := &ec2v1.DescribeNetworkInterfacesRequest{}
	for _, endpoint := range endpoints {
		query.NetworkInterfaceIds = append(query.NetworkInterfaceIds, endpoint.GetNetworkInterfaceIds()...)
	}
	interfaces, err := ec2.DescribeNetworkInterfaces(ctx, query)
	for _, eni := range interfaces.GetNetworkInterfaces() {
		for _, address := range addresses {
			if address.Addr().String() == eni.GetPrivateIpAddress() {
				addEdgesOf(eni, address.String(), edges, config)
			}
		}
	}
	return err
}
