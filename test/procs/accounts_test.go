package procs_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// accessKey is an access key as `postern admin account create` prints it.
type accessKey struct {
	ID     string `json:"access_key_id"`
	Secret string `json:"secret_access_key"`
}

// as runs a command with an access key against a node.
func (k accessKey) as(t *testing.T, node *processes.Process, args ...string) clusters.Result {
	t.Helper()
	run := exec.CommandContext(within(t, patience), binary, args...)
	run.Env = append(os.Environ(), "POSTERN_API=http://"+node.API, "AWS_ACCESS_KEY_ID="+k.ID, "AWS_SECRET_ACCESS_KEY="+k.Secret, "AWS_SESSION_TOKEN=")
	var out, errs bytes.Buffer
	run.Stdout, run.Stderr = &out, &errs
	_ = run.Run() // the exit code is checked
	return clusters.Result{Stdout: out.String(), Stderr: errs.String(), Exit: run.ProcessState.ExitCode()}
}

func (k accessKey) config(node *processes.Process) awssdk.Config {
	return awssdk.Config{
		Region: "us-west-2", BaseEndpoint: awssdk.String("http://" + node.API),
		Credentials: credentials.NewStaticCredentialsProvider(k.ID, k.Secret, ""),
	}
}

// TestSecondTeam checks that, with authentication, a user of the second account can wait for a version and call the
// account's API from its VPC with exactly the permissions that docs/reference/identity.md lists. The user must not be able to act
// on the cluster or on another account's VPC.
func TestSecondTeam(t *testing.T) {
	optional.Tool(t, "curl")
	c, first := startWithAuthentication(t, clusters.Config{Nodes: 3, Edges: 1})
	ctx := within(t, patience)
	node := follower(t, c, first)
	second := createAccount(t, first, node)
	vpc, api := privateAPI(t, ctx, second.config(node))
	foreign, err := ec2.NewFromConfig(first.config(node)).DescribeVpcs(ctx, nil)
	if err != nil || len(foreign.Vpcs) != 1 {
		t.Fatalf("DescribeVpcs = %v, %v; want 1 VPC", foreign, err)
	}

	ci, allow := restrictedUser(t, second, node)
	waiting := []string{"wait", "--latest", "--timeout", "30s"}
	calling := func(vpc string) []string {
		return []string{"vpc", "exec", vpc, "--", "curl", "-sS", "--max-time", "20", "https://" + api + ".execute-api.us-west-2.amazonaws.com/test/"}
	}
	refused := func(k accessKey, reason string, args ...string) {
		t.Helper()
		if r := k.as(t, node, args...); r.Exit != 1 || !strings.Contains(r.Stderr, reason) {
			t.Errorf("%v: %+v, want %q", args, r, reason)
		}
	}
	refused(ci, "not authorized to perform: postern:Wait", waiting...)
	refused(ci, "not authorized to perform: postern:", calling(vpc)...) // The command needs two permissions.
	allow("postern:Wait", "postern:GetSettings", "postern:EnsureClient")
	if r := ci.as(t, node, waiting...); r.Exit != 0 {
		t.Errorf("wait: %+v", r)
	}
	if r := ci.as(t, node, calling(vpc)...); r.Exit != 0 || r.Stdout != `{"served":true}` {
		t.Errorf("call from the VPC: %+v", r)
	}
	refused(ci, "does not exist", calling(*foreign.Vpcs[0].VpcId)...)
	refused(first, "does not exist", calling(vpc)...)
	refused(second, "postern:Status affects all accounts", "status")
}

// startWithAuthentication runs a cluster that verifies signatures, and returns the key of its first account.
func startWithAuthentication(t *testing.T, cfg clusters.Config) (*clusters.Cluster, accessKey) {
	t.Helper()
	cfg.Auth = "sigv4"
	c := arrange(t, cfg)
	mustAll(t, clusters.StartAll(within(t, patience), c.All()...))
	return c, firstKey(t, c)
}

// createAccount creates a second account, and returns its key.
func createAccount(t *testing.T, first accessKey, node *processes.Process) (second accessKey) {
	t.Helper()
	created := first.as(t, node, "admin", "account", "create", "team-b", "--id", "444455556666", "-o", "json")
	if err := json.Unmarshal([]byte(created.Stdout), &second); err != nil {
		t.Fatalf("decoding the output of account create %+v failed: %v", created, err)
	}
	return second
}

// restrictedUser creates a user without permissions, and returns the user's key and a function that allows actions.
func restrictedUser(t *testing.T, root accessKey, node *processes.Process) (key accessKey, allow func(actions ...string)) {
	t.Helper()
	name := new("tester")
	key, err := newUser(t.Context(), root, node, *name)
	mustAll(t, err)
	users := iam.NewFromConfig(root.config(node))
	return key, func(actions ...string) {
		t.Helper()
		list := `["` + strings.Join(actions, `","`) + `"]`
		document := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Resource":"*","Action":` + list + `}}`
		_, err := users.PutUserPolicy(t.Context(), &iam.PutUserPolicyInput{UserName: name, PolicyName: name, PolicyDocument: &document})
		mustAll(t, err)
	}
}

// firstKey returns the root user's access key of a new cluster.
func firstKey(t *testing.T, c *clusters.Cluster) accessKey {
	t.Helper()
	id, secret := c.RootKey(t)
	return accessKey{id, secret}
}

// follower returns a node that is not the leader and therefore forwards requests to the leader.
func follower(t *testing.T, c *clusters.Cluster, k accessKey) (node *processes.Process) {
	t.Helper()
	eventually(t, "a leader", func() error {
		r := k.as(t, c.Nodes[0], "status", "-o", "json")
		var status struct {
			Leader string `json:"leader"`
		}
		if err := json.Unmarshal([]byte(r.Stdout), &status); err != nil || status.Leader == "" {
			return fmt.Errorf("status = %+v, %v; want a leader", r, err)
		}
		for _, p := range c.Nodes {
			if p.ID != status.Leader {
				node = p
			}
		}
		return nil
	})
	return node
}

// privateAPI creates an endpoint in an account's default VPC, and a private API that
// admits it.
func privateAPI(t *testing.T, ctx context.Context, cfg awssdk.Config) (vpc, api string) {
	t.Helper()
	network, gateway := ec2.NewFromConfig(cfg), apigateway.NewFromConfig(cfg)
	subnets, err := network.DescribeSubnets(ctx, nil)
	if err != nil || len(subnets.Subnets) == 0 {
		t.Fatalf("DescribeSubnets = %v, %v; want at least one subnet", subnets, err)
	}
	subnet := subnets.Subnets[0]
	endpoint, err := network.CreateVpcEndpoint(ctx, &ec2.CreateVpcEndpointInput{
		VpcEndpointType: ec2types.VpcEndpointTypeInterface, VpcId: subnet.VpcId, SubnetIds: []string{*subnet.SubnetId},
		ServiceName: awssdk.String("com.amazonaws.us-west-2.execute-api"),
	})
	if err != nil {
		t.Fatal(err)
	}
	made, err := gateway.CreateRestApi(ctx, &apigateway.CreateRestApiInput{
		Name: awssdk.String("team-b"), EndpointConfiguration: &types.EndpointConfiguration{Types: []types.EndpointType{types.EndpointTypePrivate}},
		Policy: awssdk.String(fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*",
			"Condition":{"StringEquals":{"aws:SourceVpce":%q}}}}`, *endpoint.VpcEndpoint.VpcEndpointId)),
	})
	if err != nil {
		t.Fatal(err)
	}
	get, ok := awssdk.String("GET"), awssdk.String("200")
	for _, step := range []func() error{
		func() error {
			_, err := gateway.PutMethod(ctx, &apigateway.PutMethodInput{RestApiId: made.Id, ResourceId: made.RootResourceId, HttpMethod: get, AuthorizationType: awssdk.String("NONE")})
			return err
		},
		func() error {
			_, err := gateway.PutMethodResponse(ctx, &apigateway.PutMethodResponseInput{RestApiId: made.Id, ResourceId: made.RootResourceId, HttpMethod: get, StatusCode: ok})
			return err
		},
		func() error {
			_, err := gateway.PutIntegration(ctx, &apigateway.PutIntegrationInput{RestApiId: made.Id, ResourceId: made.RootResourceId, HttpMethod: get,
				Type: types.IntegrationTypeMock, RequestTemplates: map[string]string{"application/json": `{"statusCode":200}`}})
			return err
		},
		func() error {
			_, err := gateway.PutIntegrationResponse(ctx, &apigateway.PutIntegrationResponseInput{RestApiId: made.Id, ResourceId: made.RootResourceId, HttpMethod: get,
				StatusCode: ok, ResponseTemplates: map[string]string{"application/json": `{"served":true}`}})
			return err
		},
		func() error {
			_, err := gateway.CreateDeployment(ctx, &apigateway.CreateDeploymentInput{RestApiId: made.Id, StageName: awssdk.String("test")})
			return err
		},
	} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
	return *subnet.VpcId, *made.Id
}
