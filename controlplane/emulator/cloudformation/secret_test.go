package cloudformation_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ccv1 "github.com/posternhq/postern/proto/postern/cloudcontrol/v1"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	"github.com/posternhq/postern/test/poll"
)

// secretsTemplate puts secrets, which all begin with "hush-", into resources of every service.
const secretsTemplate = `
Description: hush-description
Parameters:
  Secret: {Type: String, NoEcho: true}
  Unused: {Type: String, NoEcho: true, Default: hush-default}
Resources:
  Function:
    Type: AWS::Lambda::Function
    Properties:
      Runtime: python3.12
      Handler: index.handler
      Role: arn:aws:iam::123456789012:role/r
      Code: {ZipFile: pass}
      Description: !Ref Secret
      Environment: {Variables: {A: "{{resolve:ssm-secure:/password}}", B: !Ref Secret, C: hush-variable}}
  Key: {Type: AWS::ApiGateway::ApiKey, Properties: {Value: hush-value-of-the-api-key}}
  Api: {Type: AWS::ApiGateway::RestApi, Properties: {Name: shop, Description: !Ref Secret}}
  Method:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Api
      ResourceId: !GetAtt Api.RootResourceId
      HttpMethod: GET
      AuthorizationType: NONE
      Integration: {Type: MOCK, RequestParameters: {integration.request.header.token: !Sub "'${Secret}'"}}
  Deployment: {Type: AWS::ApiGateway::Deployment, DependsOn: Method, Properties: {RestApiId: !Ref Api}}
  Stage:
    Type: AWS::ApiGateway::Stage
    Properties: {RestApiId: !Ref Api, DeploymentId: !Ref Deployment, StageName: live, Variables: {token: !Ref Secret}}
  Parameter: {Type: AWS::SSM::Parameter, Properties: {Name: /copy, Type: String, Value: !Ref Secret}}
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.7.0.0/16, Tags: [{Key: token, Value: !Ref Secret}]}}
  Bucket: {Type: AWS::S3::Bucket, Properties: {Tags: [{Key: token, Value: !Ref Secret}]}}
  Zone: {Type: AWS::Route53::HostedZone, Properties: {Name: shop.example}}
  Record:
    Type: AWS::Route53::RecordSet
    Properties: {HostedZoneId: !Ref Zone, Name: token.shop.example, Type: TXT, TTL: 60, ResourceRecords: [!Sub '"${Secret}"']}
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement: {Effect: Allow, Principal: {AWS: "123456789012"}, Action: sts:AssumeRole, Condition: {StringEquals: {sts:ExternalId: !Ref Secret}}}
  Custom: {Type: Custom::Thing, Properties: {ServiceToken: make, Token: !Ref Secret}}
  Inner:
    Type: AWS::CloudFormation::Stack
    Properties: {TemplateURL: "https://templates.s3.amazonaws.com/inner", Parameters: {Secret: !Ref Secret}}
Outputs:
  Data: {Value: !GetAtt Custom.Password, Export: {Name: password}}
`

// No secret that passes through a stack reaches a node's disk or a backup in clear text.
func TestStacksStoreNoSecrets(t *testing.T) {
	if testing.Short() {
		t.Skip("many deployments are not for -short")
	}
	c := startTrio(t, nil)
	s := stacksOn(t, c.nodes[0])
	conn := s.node.Conn()
	serveCustomResource(s, `{"Status": "SUCCESS", "PhysicalResourceId": "hush-id", "NoEcho": true, "Data": {"Password": "hush-data"}}`)
	s.put("/templates", "")
	s.put("/templates/inner", "Parameters: {Secret: {Type: String, NoEcho: true}}\nResources:"+
		declare("P", "SSM::Parameter", "Type: String, Value: !Ref Secret"))
	s.must(ssmv1.NewSSMClient(conn).PutParameter(t.Context(), &ssmv1.PutParameterRequest{
		Name: new("/password"), Type: new("SecureString"), Value: new("hush-secure-string"),
	}))
	if s.node.Node().StaleView().Get(state.SealingRecordKey()) != nil {
		t.Error("a cluster without stacks seals its records, so an older version can't read it")
	}

	s.deploy("shop", secretsTemplate, "CREATE_COMPLETE", "Secret", "hush-created")
	// Until it is purged, the log has every entry since the first stack.
	checkNoSecrets(t, c)
	awaitPurge(t, c)

	s.deploy("shop", secretsTemplate+"  Wrong: {Value: !Split [a, !Ref Secret]}", "UPDATE_ROLLBACK_COMPLETE", "Secret", "hush-rolled-back")
	s.execute(&cfnv1.CreateChangeSetRequest{
		TemplateBody: new(secretsTemplate),
		Parameters:   parameters("Secret", "hush-change-set"),
		Capabilities: []string{"CAPABILITY_IAM"},
	})
	s.ends("shop", "UPDATE_COMPLETE")
	s.must(ccv1.NewCloudControlClient(conn).UpdateResource(t.Context(), &ccv1.UpdateResourceRequest{
		TypeName:      new("AWS::SSM::Parameter"),
		Identifier:    new("/copy"),
		PatchDocument: new(`[{"op": "replace", "path": "/Value", "value": "hush-cloud-control"}]`),
	}))
	if got := s.drifted("shop"); !strings.Contains(got, "Parameter/Value") {
		t.Errorf("drifted: %q", got)
	}
	// A deployment outside the stack copies the secret in the integration.
	apis := apigatewayv1.NewApiGatewayClient(conn)
	s.must(apis.CreateDeployment(t.Context(), &apigatewayv1.CreateDeploymentRequest{RestApiId: s.physical("shop", "Api")}))

	for _, node := range c.nodes {
		if got := stacksOn(t, node).describe("shop").GetOutputs()[0].GetOutputValue(); got != "hush-data" {
			t.Errorf("%s: the output is %q", node.cfg.ID, got)
		}
	}
	checkNoSecrets(t, c)
	if found := secrets.FindAll(savedBackup(t, s.node), 5); found != nil {
		t.Errorf("the backup contains %q", found)
	}
}

// secrets matches the secrets of secretsTemplate, and the base64 encoding of the custom resource's
// response.
var secrets = regexp.MustCompile(`hush-[a-z-]+|eyJTdGF0dXMi`)

// serveCustomResource serves the function "make", which returns the same response to every event.
func serveCustomResource(s stacks, answer string) {
	s.Helper()
	function := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var event struct{ ResponseURL string }
		if err := json.NewDecoder(r.Body).Decode(&event); err != nil {
			s.Error(err)
			return
		}
		put, err := http.NewRequestWithContext(s.Context(), http.MethodPut, event.ResponseURL, strings.NewReader(answer))
		if err != nil {
			s.Error(err)
			return
		}
		send(s.T, put)
	}))
	s.Cleanup(function.Close)
	settings := &adminv1.Settings{Functions: map[string]string{"make": function.URL}}
	s.must(adminv1.NewAdminClient(s.node.Conn()).UpdateSettings(s.Context(), &adminv1.UpdateSettingsRequest{Settings: settings}))
}

// awaitPurge waits until each node has taken the raft snapshots of a purge.
func awaitPurge(t *testing.T, c *testCluster) {
	t.Helper()
	for _, node := range c.nodes {
		poll.Until(t, node.cfg.ID+" has purged its history", func() bool {
			found, err := filepath.Glob(filepath.Join(node.cfg.Dir, "snapshots", "*[0-9]"))
			return err == nil && len(found) == 2
		})
	}
}

// checkNoSecrets searches all files of all nodes.
func checkNoSecrets(t *testing.T, c *testCluster) {
	t.Helper()
	for _, node := range c.nodes {
		err := filepath.WalkDir(node.cfg.Dir, func(path string, d fs.DirEntry, err error) error {
			var content []byte
			if err == nil && !d.IsDir() {
				content, err = os.ReadFile(path)
			}
			if found := secrets.FindAll(content, 5); found != nil {
				t.Errorf("%s contains %q", path, found)
			}
			if errors.Is(err, fs.ErrNotExist) { // The node has removed the file meanwhile.
				return nil
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// savedBackup returns what `postern admin snapshot save` would save.
func savedBackup(t *testing.T, node *member) []byte {
	t.Helper()
	conn, err := grpc.NewClient(node.cfg.API.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	stream, err := adminv1.NewAdminClient(conn).SaveSnapshot(t.Context(), &adminv1.SaveSnapshotRequest{})
	var saved []byte
	for err == nil {
		var part *adminv1.SaveSnapshotResponse
		part, err = stream.Recv()
		saved = append(saved, part.GetData()...)
	}
	if !errors.Is(err, io.EOF) || !bytes.Contains(saved, []byte("shop/")) {
		t.Fatalf("the backup of %d bytes lacks the stack's key: %v", len(saved), err)
	}
	return saved
}
