package sim

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/chaos/history"
	clients "github.com/posternhq/postern/chaos/load"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// shopAPI is a REGIONAL API that the load keeps redeploying. Each deployment puts its sequence number into two
// parts of the response, so that a mix of two deployments can be detected.
type shopAPI struct {
	id, root string
	// deploying is true while a deployment, which consists of several writes, is in progress.
	deploying bool
	number    int
	// acknowledged is the version of the last acknowledged deployment.
	acknowledged uint64
}

// privateAPI is a PRIVATE API behind an endpoint, with a client in its VPC.
type privateAPI struct {
	api, endpoint string
	// clientAddr and eni are the addresses of the client and the endpoint, as bound on loopback.
	clientAddr, eni netip.Addr
}

func (p *privateAPI) host() string { return p.api + ".execute-api." + region + ".amazonaws.com" }

// alias is a DNS name that a private API has only while it is associated with the VPC endpoint.
type alias struct {
	api        string
	associated bool
}

func (l *load) aliasHost(a alias) string {
	return a.api + "-" + l.private.endpoint + ".execute-api." + region + ".amazonaws.com"
}

// gateAPIs contains two REGIONAL APIs that take turns at denying access, as in package chaos/load.
type gateAPIs struct {
	ids       [2]string
	deploying bool
	// nextPolicy is the index in load.Policies of the next deployment.
	nextPolicy int
}

const allowAllPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"}]}`

// createResources creates the resources that the clients use.
func (l *load) createResources(ctx context.Context) error {
	node := l.byName[l.nodes[0]]
	gateway := l.gatewayClient(node)
	committed, err := adminv1.NewAdminClient(l.conn(node)).UpdateSettings(ctx, &adminv1.UpdateSettingsRequest{Settings: l.settings})
	if err != nil {
		return err
	}
	if l.lifetime, err = clients.DNSLimitsFor(committed.GetSettings()); err != nil {
		return err
	}
	create := func(name, kind string) (*apigatewayv1.RestApi, error) {
		in := &apigatewayv1.CreateRestApiRequest{
			Name:                  &name,
			EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{kind}}},
		}
		if kind == "PRIVATE" {
			in.Policy = proto.String(allowAllPolicy)
		}
		return gateway.CreateRestApi(ctx, in)
	}
	for i := range registerCount {
		made, err := create(fmt.Sprint("register ", i), "REGIONAL")
		if err != nil {
			return err
		}
		l.registers = append(l.registers, made.GetId())
	}
	for i := range clients.Names - 1 {
		made, err := create(fmt.Sprint("name ", i), "PRIVATE")
		if err != nil {
			return err
		}
		l.aliases = append(l.aliases, alias{api: made.GetId()})
	}
	apis := []struct{ name, kind string }{{"shop", "REGIONAL"}, {"gate", "REGIONAL"}, {"other gate", "REGIONAL"}, {"private", "PRIVATE"}}
	for _, one := range apis {
		made, err := create(one.name, one.kind)
		if err != nil {
			return err
		}
		api, root := made.GetId(), made.GetRootResourceId()
		if _, err := gateway.PutMethod(ctx, &apigatewayv1.PutMethodRequest{
			RestApiId:         api,
			ResourceId:        root,
			HttpMethod:        "GET",
			AuthorizationType: proto.String("NONE"),
		}); err != nil {
			return err
		}
		if _, err := gateway.PutMethodResponse(ctx, &apigatewayv1.PutMethodResponseRequest{
			RestApiId: api, ResourceId: root, HttpMethod: "GET", StatusCode: "200",
			ResponseParameters: &awsv1.BoolMap{Entries: map[string]bool{"method.response.header.x-number": false}},
		}); err != nil {
			return err
		}
		if _, err := gateway.PutIntegration(ctx, &apigatewayv1.PutIntegrationRequest{
			RestApiId: api, ResourceId: root, ResourceMethod: "GET", Type: proto.String("MOCK"),
			RequestTemplates: &awsv1.NullableStringMap{Entries: jsonTemplates(`{"statusCode":200}`)},
		}); err != nil {
			return err
		}
		if err := l.setResponseNumber(ctx, node, api, root, 0); err != nil {
			return err
		}
		if _, err := l.createDeployment(ctx, node, api); err != nil {
			return err
		}
		switch one.name {
		case "shop":
			l.shop.id, l.shop.root = api, root
		case "gate":
			l.gate.ids[0] = api
		case "other gate":
			l.gate.ids[1] = api
		default:
			l.private.api = api
			l.aliases = append(l.aliases, alias{api: api})
		}
	}
	l.shop.number = 0
	l.maybeRedeployShopAPI(ctx, &client{name: "deployer", target: node}, 0)
	l.maybeDeployNextPolicies(ctx, &client{name: "governor", target: node}, policyDeployOffset)
	if err := l.createEndpointAndClient(ctx, node); err != nil {
		return fmt.Errorf("connect the private API: %w", err)
	}
	l.rechecker = &clients.DNSBarrierChecker{Record: l.recorder.Recorder, Resolve: l.resolveInVPC}
	if err := l.rechecker.CreateVPC(ctx, l.conn(node)); err != nil {
		return fmt.Errorf("prepare the check of the barrier in DNS: %w", err)
	}
	_, err = l.waitForNewestVersion(ctx, edgesOnlyKinds)
	return err
}

func jsonTemplates(text string) map[string]*awsv1.NullableString {
	return map[string]*awsv1.NullableString{"application/json": {Value: &text}}
}

// setResponseNumber updates an API so that its responses contain number after the next deployment.
func (l *load) setResponseNumber(ctx context.Context, node *member, api, root string, number int) error {
	_, err := l.gatewayClient(node).PutIntegrationResponse(ctx, &apigatewayv1.PutIntegrationResponseRequest{
		RestApiId: api, ResourceId: root, HttpMethod: "GET", StatusCode: "200",
		ResponseTemplates:  &awsv1.NullableStringMap{Entries: jsonTemplates(fmt.Sprintf(`{"number":"%d"}`, number))},
		ResponseParameters: &awsv1.StringMap{Entries: map[string]string{"method.response.header.x-number": fmt.Sprintf("'%d'", number)}},
	})
	return err
}

func (l *load) createDeployment(ctx context.Context, node *member, api string) (header metadata.MD, err error) {
	request := &apigatewayv1.CreateDeploymentRequest{RestApiId: api, StageName: proto.String("live")}
	made, err := l.gatewayClient(node).CreateDeployment(ctx, request, grpc.Header(&header))
	if err == nil {
		l.deployed[api] = append(l.deployed[api], made.GetId())
	}
	return header, err
}

// maybeDeleteOldestDeployment deletes an API's oldest deployment if the API has more deployments than maxRetained
// allows.
func (l *load) maybeDeleteOldestDeployment(ctx context.Context, node *member, api string) {
	if all := l.deployed[api]; len(all) > maxRetained {
		l.deployed[api] = all[1:]
		_, _ = l.gatewayClient(node).DeleteDeployment(ctx, &apigatewayv1.DeleteDeploymentRequest{RestApiId: api, DeploymentId: all[0]})
	}
}

func (l *load) maybeRedeployShopAPI(ctx context.Context, c *client, n int) {
	if n%5 != 0 || l.shop.deploying {
		return
	}
	l.shop.deploying = true
	defer func() { l.shop.deploying = false }()
	l.shop.number++
	number := l.shop.number
	// If this fails, the number may still have been written. That is harmless, because the next deployment
	// sets its own number.
	if err := l.setResponseNumber(ctx, c.target, l.shop.id, l.shop.root, number); err != nil {
		return
	}
	answered := l.recorder.BeginCall(history.Line{
		Kind:   history.Write,
		Client: c.name,
		Target: c.target.name,
		Key:    "deployment/" + l.shop.id,
		Value:  strconv.Itoa(number),
	})
	header, err := l.createDeployment(ctx, c.target, l.shop.id)
	answered(func(line *history.Line) {
		setOutcome(line, header, err)
		l.shop.acknowledged = max(l.shop.acknowledged, line.Version)
	})
	l.maybeDeleteOldestDeployment(ctx, c.target, l.shop.id)
}

// createEndpointAndClient creates the endpoint of the private API, and a client in its VPC.
func (l *load) createEndpointAndClient(ctx context.Context, node *member) error {
	ec2 := ec2v1.NewEC2Client(l.conn(node))
	// This call also creates the default VPC.
	subnets, err := ec2.DescribeSubnets(ctx, &ec2v1.DescribeSubnetsRequest{})
	if err != nil {
		return err
	}
	if len(subnets.GetSubnets()) == 0 {
		return errors.New("the default VPC has no subnet")
	}
	subnet := subnets.GetSubnets()[0]
	made, err := ec2.CreateVpcEndpoint(ctx, &ec2v1.CreateVpcEndpointRequest{
		VpcEndpointType: proto.String("Interface"), VpcId: subnet.VpcId, SubnetIds: []string{subnet.GetSubnetId()},
		ServiceName: proto.String("com.amazonaws." + region + ".execute-api"), PrivateDnsEnabled: proto.Bool(true),
	})
	if err != nil {
		return err
	}
	l.private.endpoint = made.GetVpcEndpoint().GetVpcEndpointId()
	client, err := adminv1.NewAdminClient(l.conn(node)).EnsureClient(ctx, &adminv1.EnsureClientRequest{Vpc: subnet.GetVpcId()})
	if err != nil {
		return err
	}
	if l.private.clientAddr, err = netip.ParseAddr(client.GetBindAddress()); err != nil {
		return err
	}
	described, err := ec2.DescribeNetworkInterfaces(ctx, &ec2v1.DescribeNetworkInterfacesRequest{
		NetworkInterfaceIds: made.GetVpcEndpoint().GetNetworkInterfaceIds(),
	})
	if err != nil {
		return err
	}
	if len(described.GetNetworkInterfaces()) == 0 {
		return errors.New("the endpoint has no network interface")
	}
	vpc, err := netip.ParseAddr(described.GetNetworkInterfaces()[0].GetPrivateIpAddress())
	if err != nil {
		return err
	}
	// Translate the network interface's VPC address to its loopback address 127.N.x.y. N identifies the VPC
	// and is taken from the client's bind address, and x.y are the last two bytes of the VPC address.
	low, high := vpc.As4(), l.private.clientAddr.As4()
	l.private.eni = netip.AddrFrom4([4]byte{127, high[1], low[2], low[3]})
	return nil
}

// toggleEndpointAssociation associates a private API with the endpoint, or disassociates it. The APIs' other names must
// keep working meanwhile.
func (l *load) toggleEndpointAssociation(ctx context.Context, c *client, n int) {
	if n%5 != 0 || l.associating {
		return
	}
	l.associating = true
	defer func() { l.associating = false }()
	a := &l.aliases[l.nextAlias]
	l.nextAlias = (l.nextAlias + 1) % len(l.aliases)
	operation, said := "add", "added"
	if a.associated {
		operation, said = "remove", "removed"
	} else {
		// Record the name first, because it may resolve before the response arrives.
		l.recorder.addEvent(l.lifetime.NameAddedLine(l.aliasHost(*a)))
	}
	answered := l.recorder.BeginCall(history.Line{
		Kind:   history.Write,
		Client: c.name,
		Target: c.target.name,
		Key:    history.Association + a.api,
		Value:  said,
	})
	var header metadata.MD
	_, err := l.gatewayClient(c.target).UpdateRestApi(ctx, &apigatewayv1.UpdateRestApiRequest{
		RestApiId: a.api, PatchOperations: patchOperations(operation, "/endpointConfiguration/vpcEndpointIds", l.private.endpoint),
	}, grpc.Header(&header))
	answered(func(line *history.Line) { setOutcome(line, header, err) })
	if err == nil {
		if a.associated {
			l.recorder.addEvent(l.lifetime.NameRemovedLine(l.aliasHost(*a)))
		}
		a.associated = !a.associated
	}
}

// policyDeployOffset is the position, in each cycle of 5 client operations, at which a client deploys the next
// resource policies to the gate APIs. The shop API is deployed at position 0, so the deployments
// don't coincide.
const policyDeployOffset = 3

// maybeDeployNextPolicies makes the next two deployments in Policies. After a failure, the next call repeats the deployment.
func (l *load) maybeDeployNextPolicies(ctx context.Context, c *client, n int) {
	g := &l.gate
	if n%5 != policyDeployOffset || g.deploying {
		return
	}
	g.deploying = true
	defer func() { g.deploying = false }()
	for range 2 {
		if !l.deployPolicy(ctx, c, clients.Policies[g.nextPolicy]) {
			return
		}
		g.nextPolicy = (g.nextPolicy + 1) % len(clients.Policies)
	}
}

// deployPolicy deploys a policy, and reports whether the deployment was acknowledged.
func (l *load) deployPolicy(ctx context.Context, c *client, next clients.Policy) bool {
	api := l.gate.ids[next.Gate]
	// If this fails, the policy may still have been written. That is harmless, because the next deployment
	// sets its own policy.
	request := &apigatewayv1.UpdateRestApiRequest{RestApiId: api, PatchOperations: patchOperations("replace", "/policy", next.Text)}
	if _, err := l.gatewayClient(c.target).UpdateRestApi(ctx, request); err != nil {
		return false
	}
	answered := l.recorder.BeginCall(history.Line{
		Kind:   history.Write,
		Client: c.name,
		Target: c.target.name,
		Key:    "policy/" + api,
		Value:  next.Effect,
	})
	header, err := l.createDeployment(ctx, c.target, api)
	answered(func(line *history.Line) { setOutcome(line, header, err) })
	l.maybeDeleteOldestDeployment(ctx, c.target, api)
	return err == nil
}
