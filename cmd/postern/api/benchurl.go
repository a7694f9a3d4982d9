package api

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/headerlines"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// urlRequest returns the request to the URL that the user gave, and the URL's port.
func (f *callerFlags) urlRequest(ctx context.Context) (traffic.Request, uint16, error) {
	request, err := f.request()
	if err != nil {
		return request, 0, err
	}
	u, err := url.Parse(f.Stage)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return request, 0, cli.Usagef("%q: a URL must begin with https:// or http://, followed by a host name", f.Stage)
	}
	if f.Path != "" || f.Endpoint != "" {
		return request, 0, cli.Usagef("--path and --endpoint cannot be combined with a URL, which determines both")
	}
	request.Host = u.Host
	request.Path = u.RequestURI()
	request.Plain = u.Scheme == "http"
	usual := "443"
	if request.Plain {
		usual = "80"
	}
	port, err := strconv.ParseUint(cmp.Or(u.Port(), usual), 10, 16)
	if err != nil {
		return request, 0, cli.Usagef("%q: the port must be at most 65535", f.Stage)
	}
	if f.Sign {
		config, err := f.AWSIn(ctx, f.Region)
		if err != nil {
			return request, 0, err
		}
		request.Sign = traffic.Signer(config, request.Body)
	}
	return request, uint16(port), nil
}

// connectURL returns the target for the URL that the user gave. Its client lists no edges if the URL does not lead
// directly to edges, as with a load balancer.
func (f *callerFlags) connectURL(ctx context.Context, conn grpc.ClientConnInterface, places []*adminv1.Place) (*benchTarget, error) {
	request, port, err := f.urlRequest(ctx)
	if err != nil {
		return nil, err
	}
	from, paths, err := f.resolveURL(ctx, conn, port)
	if err != nil {
		return nil, err
	}
	addresses := addressesOf(paths, port)
	placer := &vpcclient.Placer{
		Admin:           adminv1.NewAdminClient(conn),
		Elsewhere:       func(w vpcclient.Where) netx.Network { return vpcclient.Through(f.Connect, w) },
		AllowIncomplete: true,
	}
	r := &reach{}
	if r.client, err = placer.Place(ctx, vpcclient.Where{VPC: from}); err != nil {
		return nil, err
	}
	ca, err := f.FetchCA(ctx)
	if err != nil {
		return nil, err
	}
	config := traffic.Config{Request: request, Dial: r.client.Dial, Roots: x509.NewCertPool()}
	config.Roots.AppendCertsFromPEM(ca)
	for _, address := range addresses {
		if !r.client.Simulates(address) {
			return nil, fmt.Errorf("%s leads to %s, where nothing of this cluster listens", f.Stage, address)
		}
		config.Addresses = append(config.Addresses, address.String())
	}
	edges := slices.DeleteFunc(slices.Clone(places), func(p *adminv1.Place) bool { return p.GetKind() != "edge" })
	switch {
	case slices.ContainsFunc(addresses, r.client.IsBalancer):
	case slices.Equal(config.Addresses, []string{"127.0.0.1:443"}):
		config.Addresses = nil
		f.fromInternet(r, edges, &config)
	default:
		if config.Edges, err = edgesAt(ctx, ec2v1.NewEC2Client(conn), addresses, edges); err != nil {
			return nil, err
		}
	}
	client := traffic.New(config)
	if last := client.ConnectToAllEdges(ctx); last.Outcome != history.OK {
		client.Close()
		return nil, fmt.Errorf("%s does not respond: %s; `%s` explains the path", f.Stage, last.Error, r.whyCommand(from, f.Stage))
	}
	target := &benchTarget{client: client, addresses: client.Addresses()}
	excludeAll(&target.found, r.client.DescribeUncovered(target.addresses))
	addPathDoubts(&target.found, paths, request)
	target.describeStage(f.stageOfURL(ctx, request))
	target.checkName(ctx, adminv1.NewAdminClient(conn), request.Host, r.client.VPC)
	return target, nil
}

// checkName finds out whether a client in a VPC, or outside all VPCs, will soon get other addresses for a host.
func (t *benchTarget) checkName(ctx context.Context, admin adminv1.AdminClient, host, vpc string) {
	name := (&url.URL{Host: host}).Hostname()
	if _, err := netip.ParseAddr(name); err == nil {
		return
	}
	question := &dnsv1.Question{Name: name, Type: "A", Place: cmp.Or(vpc, "public"), FollowRules: true}
	explained, err := admin.ExplainName(ctx, &adminv1.ExplainNameRequest{Question: question})
	if err != nil {
		t.found.Exclude("A change of %s may still be propagating. The DNS servers could not be asked: %s.",
			name, status.Convert(err).Message())
	}
	for _, server := range explained.GetServers() {
		for _, place := range server.GetExplanation().GetPlaces() {
			if place.GetChangesAt() != 0 && !place.GetNotBefore() {
				t.found.Require("The URL's name has its final addresses").Miss(
					"A change of %s is still propagating, so the load may have gone to old addresses. Run `postern wait` first.", name)
				return
			}
		}
	}
}

// stageOfURL returns the settings of the stage that a request to an API's own host name calls. It returns nil for any
// other request, and if the caller may not read the stage.
func (f *callerFlags) stageOfURL(ctx context.Context, request traffic.Request) *stageSettings {
	label, domain, _ := strings.Cut(request.Host, ".")
	config, err := f.AWSIn(ctx, f.Region)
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

// resolveURL returns the client's location, and the URL's paths from there. Without --from, it tries the only
// VPC that has an endpoint for APIs, and then the internet.
func (f *callerFlags) resolveURL(
	ctx context.Context, conn grpc.ClientConnInterface, port uint16,
) (string, *adminv1.ExplainConnectionResponse, error) {
	candidates := []string{cmp.Or(f.From, internet)}
	if f.From == "" {
		endpoints, err := apiEndpoints(ctx, ec2v1.NewEC2Client(conn))
		if err != nil {
			return "", nil, err
		}
		if vpc, err := f.clientVPC(endpoints, &calledAPI{}); err == nil {
			candidates = []string{vpc, internet}
		}
	}
	var summary string
	for i, from := range candidates {
		question := f.questionAboutURL(from)
		answer, err := adminv1.NewAdminClient(conn).ExplainConnection(ctx, question)
		if err != nil {
			return "", nil, err
		}
		if len(addressesOf(answer, port)) > 0 {
			if answer.GetVerdict() != adminv1.Verdict_VERDICT_STOPPED || i == len(candidates)-1 || !f.reachedFromInternet(ctx, conn) {
				return from, answer, nil
			}
		}
		summary = answer.GetSummary()
	}
	return "", nil, fmt.Errorf("%s has no address from %s; choose the client's VPC with --from. %s",
		f.Stage, strings.Join(candidates, " or "), summary)
}

// questionAboutURL asks for a dry run of the request. It includes the headers, because routing rules can depend on them.
func (f *callerFlags) questionAboutURL(from string) *adminv1.ExplainConnectionRequest {
	// urlRequest has validated the headers.
	header, _ := traffic.ParseHeaders(f.Header)
	return &adminv1.ExplainConnectionRequest{
		Client:  from,
		Target:  f.Stage,
		Method:  strings.ToUpper(f.Method),
		Headers: headerlines.Join(header),
	}
}

// reachedFromInternet reports whether nothing is known to stop a request to the URL from outside every VPC.
func (f *callerFlags) reachedFromInternet(ctx context.Context, conn grpc.ClientConnInterface) bool {
	question := f.questionAboutURL(internet)
	answer, err := adminv1.NewAdminClient(conn).ExplainConnection(ctx, question)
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

// edgesAt returns the edges that serve those of the addresses that belong to the caller's endpoints for APIs.
func edgesAt(ctx context.Context, ec2 ec2v1.EC2Client, addresses []netip.AddrPort, edges []*adminv1.Place) ([]string, error) {
	endpoints, err := apiEndpoints(ctx, ec2)
	if err != nil || len(endpoints) == 0 {
		return nil, err
	}
	query := &ec2v1.DescribeNetworkInterfacesRequest{}
	for _, endpoint := range endpoints {
		query.NetworkInterfaceIds = append(query.NetworkInterfaceIds, endpoint.GetNetworkInterfaceIds()...)
	}
	interfaces, err := ec2.DescribeNetworkInterfaces(ctx, query)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, eni := range interfaces.GetNetworkInterfaces() {
		used := slices.ContainsFunc(addresses, func(a netip.AddrPort) bool { return a.Addr().String() == eni.GetPrivateIpAddress() })
		for _, edge := range edges {
			if used && serves(edge, eni) {
				ids = append(ids, edge.GetId())
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}
