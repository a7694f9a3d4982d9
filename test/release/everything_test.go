package release

import (
	"context"
	"encoding/base64"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	"github.com/posternhq/postern/test/poll"
)

// failingStack overwrites an inline policy and then fails. Without a rollback, its undo log remains.
const failingStack = `
Resources:
  Policy:
    Type: AWS::IAM::Policy
    Properties:
      PolicyName: read
      Users: [alice]
      PolicyDocument: {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "apigateway:*", Resource: "*"}]}
  Broken: {Type: AWS::EC2::Subnet, DependsOn: Policy, Properties: {VpcId: vpc-00000000000000000, CidrBlock: 10.9.0.0/24}}
`

// remainingWrites create the records that testdata/everything.yaml cannot. ${NAME} is the ID of that stack's resource.
const remainingWrites = `
postern.ec2.v1.EC2/CreateDhcpOptions {"dhcpConfigurations":[{"key":"domain-name","values":["corp.example"]}]}
postern.ec2.v1.EC2/CreateCustomerGateway {"bgpAsn":65000,"ipAddress":"192.0.2.1","type":"ipsec.1"}
postern.ec2.v1.EC2/ModifyVpcBlockPublicAccessOptions {"internetGatewayBlockMode":"block-ingress"}
postern.ec2.v1.EC2/CreateVpcBlockPublicAccessExclusion {"vpcId":"${Vpc}","internetGatewayExclusionMode":"allow-bidirectional"}
postern.ec2.v1.EC2/CreateTransitGatewayPeeringAttachment {"transitGatewayId":"${Hub}","peerTransitGatewayId":"${OtherHub}","peerAccountId":"123456789012","peerRegion":"us-west-2"}
postern.iam.v1.IAM/CreateOpenIDConnectProvider {"url":"https://issuer.example","clientIdList":["shop"]}
postern.iam.v1.IAM/CreateSAMLProvider {"name":"corp","samlMetadataDocument":"${SAML}"}
postern.sts.v1.STS/AssumeRole {"roleArn":"arn:aws:iam::123456789012:role/caller","roleSessionName":"released"}
postern.route53.v1.Route53/CreateHealthCheckSource {"healthCheckSourceConfig":{"vpcId":"${Vpc}","subnetConfigurationList":[{"subnetId":"${A}","availabilityZoneId":"usw2-az2","securityGroupIdList":["${Group}"]},{"subnetId":"${B}","availabilityZoneId":"usw2-az1","securityGroupIdList":["${Group}"]},{"subnetId":"${C}","availabilityZoneId":"usw2-az3","securityGroupIdList":["${Group}"]}]}}
postern.logs.v1.Logs/PutResourcePolicy {"policyName":"delivery","policyDocument":"{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Principal\":{\"Service\":\"route53.amazonaws.com\"},\"Action\":\"logs:PutLogEvents\",\"Resource\":\"*\"}]}"}
postern.cloudwatch.v1.CloudWatch/PutMetricData {"namespace":"shop","metricData":[{"metricName":"orders","value":1}]}
postern.apigateway.v1.ApiGateway/UpdateUsage {"usagePlanId":"${Plan}","keyId":"${ApiKey}","patchOperations":[{"op":"replace","path":"/remaining","value":"7"}]}
postern.cloudformation.v1.CloudFormation/CreateChangeSet {"stackName":"planned","changeSetName":"first","changeSetType":"CREATE","templateBody":"Resources: {B: {Type: 'AWS::S3::Bucket'}}"}
postern.ssm.v1.SSM/PutParameter {"name":"changed","type":"SecureString","value":"1"}
postern.ssm.v1.SSM/PutParameter {"name":"changed","type":"SecureString","value":"2","overwrite":true}
postern.lambda.v1.Lambda/PublishLayerVersion {"layerName":"deleted","content":{"zipFile":"${Zip}"}}
postern.lambda.v1.Lambda/DeleteLayerVersion {"layerName":"deleted","versionNumber":"1"}
postern.admin.v1.Admin/UpdateSettings {"settings":{"functions":{"orders":"http://127.0.0.1:1"}}}
postern.admin.v1.Admin/SetDnsFault {"kind":"dns-servfail","name":"broken.example.com"}
postern.admin.v1.Admin/SetDnsFault {"outage":"peering ${Peering} down"}
`

// storeEverything creates a record of each type that a cluster lacks after writes and storeContent. It returns a
// function that creates the records that expire within seconds.
func storeEverything(ctx context.Context, t *testing.T, node *processes.Process, api string) (storeShortLived func()) {
	conn, err := node.Conn()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	template, err := os.ReadFile("testdata/everything.yaml")
	if err != nil {
		t.Fatal(err)
	}
	stacks := cloudformationv1.NewCloudFormationClient(conn)
	ids := createStack(ctx, t, stacks, "CREATE_COMPLETE", &cloudformationv1.CreateStackRequest{
		StackName:    new("everything"),
		TemplateBody: new(string(template)),
		Parameters:   []*cloudformationv1.Parameter{{ParameterKey: new("Api"), ParameterValue: &api}},
	})
	createStack(ctx, t, stacks, "CREATE_FAILED", &cloudformationv1.CreateStackRequest{
		StackName:    new("failed"),
		TemplateBody: new(failingStack),
	})
	ids["Zip"] = base64.StdEncoding.EncodeToString(zipped(t, layerCode))
	// IAM requires at least 1,000 characters.
	ids["SAML"] = "<EntityDescriptor>" + strings.Repeat(" ", 1000) + "</EntityDescriptor>"
	send := func(line string) {
		line = os.Expand(strings.TrimSpace(line), func(name string) string { return ids[name] })
		method, request, _ := strings.Cut(line, " ")
		if _, err := call(ctx, conn, method, request); err != nil {
			t.Errorf("%s: %v", method, err)
		}
	}
	for line := range strings.Lines(strings.TrimSpace(remainingWrites)) {
		send(line)
	}
	s3(ctx, t, node, http.MethodPost, "/assets/large?uploads", "")
	return func() {
		// A server on an instance has no interface or name of its own, which would expire with it.
		send(`postern.admin.v1.Admin/KeepServer {"vpc":"${Vpc}","instanceId":"${Instance}","ports":[{"port":80,"bind":"127.0.0.1:1"}]}`)
	}
}

// faultSecret lets the recording set a node's clock.
const faultSecret = "of the recorded release"

// storeSigningDay makes a node write its record of the day, which it does only when an access key is older than today.
// The node must accept faults.
func storeSigningDay(ctx context.Context, t *testing.T, binary string, node *processes.Process) {
	yesterday, err := fault.Parse("clock " + node.ID + " jump -24h")
	if err != nil {
		t.Fatal(err)
	}
	faults := fault.Client{Address: node.Admin, Secret: faultSecret}
	if _, err := faults.Put(ctx, []fault.Leased{{ID: "1", Fault: yesterday}}, nil); err != nil {
		t.Fatal(err)
	}
	callNode(t, node, "postern.iam.v1.IAM/CreateAccessKey", map[string]any{"userName": "alice"})
	if _, err := faults.Put(ctx, nil, nil); err != nil {
		t.Fatal(err)
	}
	// A node does its periodic work when it starts to lead.
	restart(t, node, binary)
	poll.Until(t, "the day is stored", func() bool { return loadBackup(t, save(t, binary, node)).Get(identity.SigningDayKey()) != nil })
}

// createStack creates a stack without a rollback, and requires the given status. It returns the resources' IDs by name.
func createStack(
	ctx context.Context, t *testing.T, stacks cloudformationv1.CloudFormationClient, want string, r *cloudformationv1.CreateStackRequest,
) map[string]string {
	r.Capabilities = []string{"CAPABILITY_NAMED_IAM"}
	r.DisableRollback = new(true)
	if _, err := stacks.CreateStack(ctx, r); err != nil {
		t.Fatal(err)
	}
	status := ""
	poll.Until(t, "the stack has a result", func() bool {
		found, err := stacks.DescribeStacks(ctx, &cloudformationv1.DescribeStacksRequest{StackName: r.StackName})
		if err != nil {
			return false
		}
		status = found.GetStacks()[0].GetStackStatus()
		return status != "CREATE_IN_PROGRESS"
	})
	resources, err := stacks.ListStackResources(ctx, &cloudformationv1.ListStackResourcesRequest{StackName: r.StackName})
	if err != nil {
		t.Fatal(err)
	}
	ids := map[string]string{}
	for _, resource := range resources.GetStackResourceSummaries() {
		ids[resource.GetLogicalResourceId()] = resource.GetPhysicalResourceId()
		if reason := resource.GetResourceStatusReason(); reason != "" {
			t.Logf("%s: %s", resource.GetLogicalResourceId(), reason)
		}
	}
	if status != want {
		t.Fatalf("the stack %s is %s, want %s", r.GetStackName(), status, want)
	}
	return ids
}
