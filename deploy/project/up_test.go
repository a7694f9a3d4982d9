package project

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/vpc/vpcserver"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/inprocess"
)

// lab is a real cluster on which the deployment commands and the servers are only recorded.
type lab struct {
	Config
	t           *testing.T
	said        []string
	deployments int
	started     []processes.Replica
}

func newLab(t *testing.T) *lab {
	const free = "127.0.0.1:0"
	cluster, _ := inprocess.Run(t, local.Config{
		Nodes: 1, Edges: 1, Data: t.TempDir(), API: free, GRPC: free, Admin: free, DNS: free, Proxy: free, DefaultProfile: "aws",
	})
	conn, err := channel.ToCluster(cluster.Addresses().API, insecure.NewCredentials())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	l := &lab{t: t}
	l.Config = Config{
		Conn: conn, Account: "123456789012", Region: "us-west-2", Dir: t.TempDir(),
		Deploy: func(context.Context, Deployment) error {
			l.deployments++
			return nil
		},
		StartReplicas: func(_ context.Context, replicas []processes.Replica) error {
			l.started = append(l.started, replicas...)
			return nil
		},
		Say: func(line string) {
			// A busy machine adds lines about the progress, from another goroutine.
			if strings.HasPrefix(line, "warning") {
				l.said = append(l.said, line)
			}
		},
	}
	return l
}

func (l *lab) up(text string, values ...string) (*System, error) {
	l.t.Helper()
	files, err := read(l.t, text, values...)
	if err != nil {
		l.t.Fatal(err)
	}
	return files.Up(l.t.Context(), l.Config)
}

func (l *lab) mustUp(text string, values ...string) *System {
	l.t.Helper()
	system, err := l.up(text, values...)
	if err != nil {
		l.t.Fatal(err)
	}
	return system
}

const ownPolicy = `"x-amazon-apigateway-policy": {"Statement": {"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*",
	"Condition": {"StringEquals": {"aws:SourceVpce": "vpce-0123456789abcdef0"}}}},`

func definitionOf(title, policy string) string {
	return fmt.Sprintf(`{"openapi": "3.0.1", "info": {"title": %q}, %s
		"paths": {"/": {"get": {"x-amazon-apigateway-integration": {"type": "mock"}}}}}`, title, policy)
}

func TestDefinitionReplacesTheAPIWithItsTitle(t *testing.T) {
	l := newLab(t)
	policy := func() string {
		ctx := inAccount(t.Context(), l.Account, l.Region)
		api, _ := apigatewayv1.NewApiGatewayClient(l.Conn).GetRestApi(ctx, &apigatewayv1.GetRestApiRequest{RestApiId: "shop200000"})
		return api.GetPolicy()
	}
	for range 2 {
		system := l.mustUp(definitionOf("Shop 2", ownPolicy))
		if endpoints := system.resources.ofKind("endpoint"); len(endpoints) != 1 || !strings.Contains(policy(), endpoints[0].GetId()) {
			t.Errorf("got the endpoints %v for the policy %s", endpoints, policy())
		}
	}
	if l.mustUp(definitionOf("Shop 2", "")); policy() == "" || strings.Contains(policy(), "vpce") {
		t.Errorf("a definition without a policy got %q", policy())
	}
	l.mustUp(definitionOf("shop-2", ""))
	l.Region = "eu-west-1"
	l.mustUp(definitionOf("Shop 2", ownPolicy))
	l.Account = "444455556666"
	if apis := l.mustUp(definitionOf("Shop 2", "")).resources.ofKind("api"); len(apis) != 4 {
		t.Errorf("with another title, region and account, got the APIs %v", apis)
	}
}

func TestTemplateIsCreatedAndUpdated(t *testing.T) {
	l := newLab(t)
	const vpc = "Resources: {V: {Type: AWS::EC2::VPC, Properties: {CidrBlock: %s, Tags: [{Key: Name, Value: %s}]}}}"
	for _, name := range []string{"first", "first", "second"} {
		if found := l.mustUp(fmt.Sprintf(vpc, "10.1.0.0/16", name)).resources.named("vpc", name); len(found) != 1 {
			t.Errorf("got %v, want the VPC %s", found, name)
		}
	}
	withParameters := "Parameters: {Name: {Type: String}, Secret: {Type: String, NoEcho: true}}\n" + fmt.Sprintf(vpc, "10.1.0.0/16", "!Ref Name")
	for _, name := range []string{"given", "given", "changed"} {
		if found := l.mustUp(withParameters, "Name="+name, "Secret=s").resources.named("vpc", name); len(found) != 1 {
			t.Errorf("got %v, want the VPC %s", found, name)
		}
	}
	for _, cidr := range []string{"10.0.0.0/8", "10.0.0.0/9"} {
		if _, err := l.up(fmt.Sprintf(vpc, cidr, "third")); err == nil || !strings.Contains(err.Error(), cidr) {
			t.Errorf("got %v, want the cause of this failure", err)
		}
	}
}

func TestFailedTemplateSuggestsTheRealNetwork(t *testing.T) {
	const subnet = "Parameters: {Vpc: {Type: String}}\n" +
		"Resources: {S: {Type: AWS::EC2::Subnet, Properties: {CidrBlock: 10.1.0.0/24, VpcId: !Ref Vpc}}}"
	for value, isID := range map[string]bool{"vpc-0aaaabbbbccccdddd": true, "main": false} {
		if _, err := newLab(t).up(subnet, "Vpc="+value); err == nil || strings.Contains(err.Error(), "--existing") != isID {
			t.Errorf("%s: got %v", value, err)
		}
	}
}

func TestCommandDeploysOnce(t *testing.T) {
	l := newLab(t)
	files, _ := read(t, "deploy: make")
	failing := l.Config
	failing.Deploy = func(context.Context, Deployment) error { return os.ErrInvalid }
	if _, err := files.Up(t.Context(), failing); err == nil {
		t.Error("a failed deployment is no error")
	}
	for range 2 {
		if _, err := files.Up(t.Context(), l.Config); err != nil {
			t.Fatal(err)
		}
	}
	if l.deployments != 1 || len(l.said) != 1 {
		t.Errorf("got %d deployments and the warnings %q", l.deployments, l.said)
	}
}

func TestReplicaKeepsItsTargetGroupUpToDate(t *testing.T) {
	l := newLab(t)
	l.mustUp(`Resources:
  V: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.1.0.0/16}}
  A: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref V, CidrBlock: 10.1.1.0/24}}
  B: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref V, CidrBlock: 10.1.2.0/24}}
  G: {Type: AWS::ElasticLoadBalancingV2::TargetGroup, Properties: {VpcId: !Ref V, TargetType: ip, Protocol: TCP, Port: 1}}`)
	l.mustUp("servers:\n  web: {run: x, port: 80, subnets: [A, B], target-group: G}\n  plain: {run: y}")
	var replica Replica
	if err := json.Unmarshal([]byte(l.started[0].Arguments[0]), &replica); err != nil || len(l.started) != 3 {
		t.Fatalf("got %+v and %v", l.started, err)
	}
	if !slices.Contains(l.started[0].Environment, fmt.Sprint("PORT=", replica.LocalPort)) {
		t.Errorf("got the environment %q", l.started[0].Environment)
	}
	former := ""
	for _, address := range []string{"10.1.1.10", "10.1.1.10", "10.1.1.11"} {
		var cfg vpcserver.Config
		replica.Configure(t.Context(), &cfg, l.Conn, func(err error) { t.Error(err) })
		cfg.Registered(&statev1.Server{Address: address})
		request := &elbv2v1.DescribeTargetHealthRequest{TargetGroupArn: &replica.TargetGroup}
		described, err := elbv2v1.NewLoadBalancingClient(l.Conn).DescribeTargetHealth(inAccountOf(t.Context(), replica.TargetGroup), request)
		var got []string
		for _, d := range described.GetTargetHealthDescriptions() {
			if d.GetTargetHealth().GetState() != "draining" {
				got = append(got, fmt.Sprint(d.GetTarget().GetId(), ":", d.GetTarget().GetPort()))
			}
		}
		if !slices.Equal(got, []string{address + ":80"}) || cfg.Former.GetAddress() != former {
			t.Errorf("after %q, got the targets %q, the former registration %v and %v", former, got, cfg.Former, err)
		}
		former = address
	}
}

func TestWhichReplicasMustListen(t *testing.T) {
	program := Replica{Command: []string{"x"}, RecordFile: t.TempDir() + "/record"}
	if program.MustListen() || !(Replica{}).MustListen() {
		t.Error("at first, only a project's server must listen")
	}
	damaged := Replica{RecordFile: "up.go"}
	var cfg vpcserver.Config
	if damaged.Configure(t.Context(), &cfg, nil, nil); cfg.Former != nil {
		t.Errorf("a damaged file has the registration %v", cfg.Former)
	}
	program.Configure(t.Context(), &cfg, nil, func(err error) { t.Error(err) })
	cfg.Registered(&statev1.Server{})
	if _, err := os.Stat(program.RecordFile); err != nil || !program.MustListen() {
		t.Errorf("a program that has listened need not listen again: %v", err)
	}
}
