package kubernetes

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// definition is an API that allows only the pods' addresses, and only through one endpoint. It responds with the
// caller's address.
const definition = `
openapi: 3.0.1
info: {title: petstore, version: "1"}
x-amazon-apigateway-policy:
  Statement:
    Effect: Allow
    Principal: "*"
    Action: execute-api:Invoke
    Resource: execute-api:/*
    Condition: {StringEquals: {"aws:SourceVpce": %s}, IpAddress: {"aws:VpcSourceIp": 10.244.0.0/16}}
paths:
  /pets:
    get:
      responses: {"200": {description: the caller's address}}
      x-amazon-apigateway-integration:
        type: mock
        requestTemplates: {application/json: '{"statusCode": 200}'}
        responses:
          default: {statusCode: "200", responseTemplates: {application/json: $context.identity.sourceIp}}
  /slow:
    get:
      responses: {"200": {description: a slow response}}
      x-amazon-apigateway-integration: {type: http_proxy, httpMethod: GET, uri: "http://10.96.1.1/"}
`

func (s *scenario) url() string {
	return "https://" + s.api + ".execute-api.us-west-2.amazonaws.com/test/pets"
}

// createEndpoints creates the VPC of docs/guides/kubernetes.md, with a second endpoint that has no private DNS.
func (s *scenario) createEndpoints(t *testing.T) {
	ctx := t.Context()
	client := ec2.NewFromConfig(s.config)
	created, err := client.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String(podRange)})
	check(t, err)
	vpc := created.Vpc.VpcId
	_, err = client.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{
		VpcId: vpc, EnableDnsHostnames: &types.AttributeBooleanValue{Value: aws.Bool(true)},
	})
	check(t, err)
	services := aws.String("10.96.0.0/24")
	_, err = client.AssociateVpcCidrBlock(ctx, &ec2.AssociateVpcCidrBlockInput{VpcId: vpc, CidrBlock: services})
	check(t, err)
	subnet, err := client.CreateSubnet(ctx, &ec2.CreateSubnetInput{VpcId: vpc, CidrBlock: services})
	check(t, err)
	group, err := client.CreateSecurityGroup(ctx, &ec2.CreateSecurityGroupInput{
		VpcId: vpc, GroupName: aws.String("pods"), Description: aws.String("HTTPS from pods"),
	})
	check(t, err)
	_, err = client.AuthorizeSecurityGroupIngress(ctx, &ec2.AuthorizeSecurityGroupIngressInput{
		GroupId: group.GroupId, CidrIp: aws.String(podRange),
		IpProtocol: aws.String("tcp"), FromPort: aws.Int32(443), ToPort: aws.Int32(443),
	})
	check(t, err)
	create := func(address string) string {
		endpoint, err := client.CreateVpcEndpoint(ctx, &ec2.CreateVpcEndpointInput{
			VpcId:                vpc,
			VpcEndpointType:      types.VpcEndpointTypeInterface,
			ServiceName:          aws.String("com.amazonaws.us-west-2.execute-api"),
			SecurityGroupIds:     []string{*group.GroupId},
			PrivateDnsEnabled:    aws.Bool(address == mainAddress),
			SubnetConfigurations: []types.SubnetConfiguration{{SubnetId: subnet.Subnet.SubnetId, Ipv4: &address}},
		})
		check(t, err)
		return *endpoint.VpcEndpoint.VpcEndpointId
	}
	s.mainEndpoint = create(mainAddress)
	s.otherEndpoint = create(otherAddress)
}

// forwardDNS gives CoreDNS the server block of the guide.
func forwardDNS(t *testing.T) {
	guide, err := os.ReadFile("docs/guides/kubernetes.md")
	check(t, err)
	block := regexp.MustCompile("(?s)```corefile\n(.*?)```").FindSubmatch(guide)
	if block == nil {
		t.Fatal("the guide has no code block of the type corefile, want one")
	}
	check(t, os.WriteFile("/run/kubernetes/coredns/postern.server", block[1], 0o644))
}

// allowOnly copies a definition into the client's pod, and returns the command that deploys the definition there.
func allowOnly(t *testing.T, endpoint string) []string {
	t.Helper()
	_, err := try(fmt.Sprintf(definition, endpoint), inPod("tee", "/tmp/petstore.yaml")...)
	check(t, err)
	return []string{"/postern", "api", "import", "/tmp/petstore.yaml", "--private", "--stage", "test"}
}

// curl calls the API from the client's pod, and returns an error unless "BODY STATUS" ends with the wanted string.
func (s *scenario) curl(want string, flags ...string) error {
	command := inPod("curl", "-sS", "--max-time", "30", "--cacert", "/client/ca.pem", "-w", " %{http_code}", s.url())
	got, err := try("", append(command, flags...)...)
	if err == nil && !strings.HasSuffix(got, want) {
		return fmt.Errorf("curl %v in a pod: got %q, want it to end with %q", flags, got, want)
	}
	return err
}

func (s *scenario) callFromPod(t *testing.T) {
	s.createEndpoints(t)
	run(t, inPod(allowOnly(t, s.mainEndpoint)...)...)
	apis, err := s.gateway.GetRestApis(t.Context(), &apigateway.GetRestApisInput{})
	check(t, err)
	s.api = *apis.Items[0].Id
	settle(t, 2)

	forwardDNS(t)
	address := run(t, "kubectl", "get", "pod", "client", "-o", "jsonpath={.status.podIP}")
	eventually(t, func() error { return s.curl(address + " 200") })

	// The Service determines the endpoint, even if the request names the allowed endpoint.
	check(t, s.curl("403", "--connect-to", "::"+otherAddress+":", "-H", "x-amzn-vpce-id: "+s.mainEndpoint))
	check(t, s.curl("403", "--connect-to", "::postern-public.postern:", "-H", "x-amzn-vpce-id: "+s.mainEndpoint))
}

func (s *scenario) revoke(t *testing.T) {
	measure := inPod("/postern", "staleness", "petstore/test", "--endpoint", s.mainEndpoint, "--expect", "403",
		"--timeout", "2m", "--")
	report := run(t, append(measure, allowOnly(t, s.otherEndpoint)...)...)
	t.Log(report)
	for _, edge := range pods(t, "edge", ".metadata.name") {
		if !strings.Contains(report, edge) {
			t.Errorf("the report of postern staleness lacks %s, want a window for each edge", edge)
		}
	}
	check(t, s.curl("403"))
	check(t, s.curl("200", "--connect-to", "::"+otherAddress+":"))

	run(t, inPod(allowOnly(t, s.mainEndpoint)...)...)
	settle(t, 2)
	check(t, s.curl("200"))
}
