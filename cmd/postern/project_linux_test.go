package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/aws/clientenv"
)

// The tests of this file run real processes, but need no other program than a shell. test/project has the long tests.

const stockDefinition = `{"openapi": "3.0.1", "info": {"title": "stock"}, "paths": {"/items": {"get": {"responses": {"200": {}},
	"x-amazon-apigateway-integration": {"type": "mock", "requestTemplates": {"application/json": "{\"statusCode\": 200}"},
	"responses": {"default": {"statusCode": "200", "responseTemplates": {"application/json": "12 left"}}}}}}}}`

// wantFromShell runs a script beside a project, and matches its output and the last line "exit CODE" with a pattern.
func wantFromShell(t *testing.T, script, pattern string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"stock.json":   stockDefinition,
		"project.yaml": "load: stock.json\nservers: {orders: {run: test-server, port: 80}}",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	shell := exec.CommandContext(t.Context(), "sh", "-c", script)
	shell.Dir = dir
	environment := clientenv.Parse(os.Environ())
	environment.DeletePrefixes("AWS_", "POSTERN_")
	shell.Env = append(environment.List(), "HOME="+t.TempDir(), "XDG_CACHE_HOME="+dir)
	shell.WaitDelay = time.Minute
	out, err := shell.CombinedOutput()
	got := fmt.Sprintf("%sexit %d", out, shell.ProcessState.ExitCode())
	if !regexp.MustCompile("(?s)" + pattern + "$").MatchString(got) {
		t.Errorf("%s\ngot %v:\n%s\nwant %s", script, err, got, pattern)
	}
}

func TestRunOnATemporaryCluster(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"a passing program": {
			`mv project.yaml postern.yaml; export OWN=${TMPDIR:-/tmp}
			postern run -- sh -c 'test-client $STOCK_URL/items http://orders.internal/ && test $TMPDIR = $OWN && postern cluster status'`,
			`12 left\nserved\n.*n1 .*orders-1 .*exit 0`,
		},
		"a failing program": {
			`postern run stock.json --fault 'api stock status 503' -- test-client '{{url}}/items'`,
			`1 hit\n\npostern: 1 request got an error:\n.*GET /test/items  503 .*fault: api stock status 503.*exit 3`,
		},
		"faults without hits": {
			`postern -o json run stock.json --fault 'api stock reset' --fault 'calls s3 down' -- echo own 2>/dev/null`,
			`^\{"faults":\[\{.*api stock reset.*calls s3 down.*"passed":false\}\nexit 1`,
		},
		"a server that exits": {
			`postern run project.yaml -- sh -c 'test-client http://orders.internal/exit
				until postern cluster status | grep -q "orders-1.*ended"; do sleep 0.1; done'`,
			`orders-1 has exited by itself: .*out of stock.*exit 1`,
		},
		"a server that does not start": {
			`echo 'servers: {a: {run: echo broken; exit 4, port: 80}}' >p.yaml; postern run p.yaml -- true`,
			`the server a-1 has not started: .*broken.*exit 2`,
		},
		"a deployment that fails": {`echo 'deploy: exit 4' >p.yaml; postern run p.yaml -- true`, `exit code 4, so nothing else.*exit 2`},
		"an edge that nobody needs": {
			`postern run stock.json --nodes 1 --fault 'process edge2 kill' -- true`, `no hits.*exit 1`,
		},
		"a server that is killed": {
			`postern run project.yaml --fault 'process orders kill' -- true
			postern run project.yaml --fault 'process orders-1 kill' -- sh -c '! test-client http://orders.internal/'`,
			`no hits: no request or connection has led to the server.*kill: 1 hit\nexit 0`,
		},
		"a killed server behind an API": {
			`cat >t.yaml <<-END
			Resources:
			  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.20.0.0/16, EnableDnsHostnames: true}}
			  Net: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.20.1.0/24, Tags: [{Key: Name, Value: net}]}}
			  Open: {Type: AWS::EC2::SecurityGroupIngress,
			    Properties: {GroupId: !GetAtt Vpc.DefaultSecurityGroup, IpProtocol: -1, CidrIp: 0.0.0.0/0}}
			  Endpoint: {Type: AWS::EC2::VPCEndpoint, Properties: {VpcId: !Ref Vpc, VpcEndpointType: Interface, SubnetIds: [!Ref Net],
			    ServiceName: com.amazonaws.us-west-2.execute-api, PrivateDnsEnabled: true}}
			  Balancer: {Type: AWS::ElasticLoadBalancingV2::LoadBalancer,
			    Properties: {Type: network, Scheme: internal, Subnets: [!Ref Net]}}
			  Group: {Type: AWS::ElasticLoadBalancingV2::TargetGroup,
			    Properties: {Name: orders, TargetType: ip, Protocol: TCP, Port: 80, VpcId: !Ref Vpc}}
			  Listener: {Type: AWS::ElasticLoadBalancingV2::Listener, Properties: {LoadBalancerArn: !Ref Balancer, Port: 80, Protocol: TCP,
			    DefaultActions: [{Type: forward, TargetGroupArn: !Ref Group}]}}
			  Link: {Type: AWS::ApiGateway::VpcLink, Properties: {Name: link, TargetArns: [!Ref Balancer]}}
			  Api: {Type: AWS::ApiGateway::RestApi, Properties: {Name: shop, EndpointConfiguration: {Types: [PRIVATE]},
			    Policy: {Statement: {Effect: Allow, Principal: "*", Action: "*", Resource: "*"}}}}
			  Get: {Type: AWS::ApiGateway::Method, Properties: {RestApiId: !Ref Api, ResourceId: !GetAtt Api.RootResourceId,
			    HttpMethod: GET, AuthorizationType: NONE,
			    Integration: {Type: HTTP_PROXY, IntegrationHttpMethod: GET, Uri: "http://orders.test/",
			    ConnectionType: VPC_LINK, ConnectionId: !Ref Link}}}
			  Deployment: {Type: AWS::ApiGateway::Deployment, DependsOn: Get, Properties: {RestApiId: !Ref Api, StageName: v1}}
			END
			echo 'servers: {orders: {run: test-server, port: 80, subnets: [net], target-group: orders}}' >p.yaml
			postern run t.yaml p.yaml --fault 'process orders kill' -- sh -c '! test-client $SHOP_URL/missing'
			postern run t.yaml p.yaml --fault 'process orders kill' -- sh -c '! test-client $SHOP_URL/'`,
			`Missing Authentication Token.*no hits.*Internal server error.*kill: 1 hit\nexit 0`,
		},
		"the causes of a failure": {
			`cat >t.yaml <<-END
			Parameters: {Name: {Type: String}}
			Resources:
			  Table: {Type: AWS::DynamoDB::Table}
			  Api: {Type: AWS::ApiGateway::RestApi, Properties: {Body: $(cat stock.json), EndpointConfiguration: {Types: [PRIVATE]},
			    Policy: {Statement: {Effect: Allow, Principal: "*", Action: "*", Resource: "*"}}}}
			  Deployment: {Type: AWS::ApiGateway::Deployment, Properties: {RestApiId: !Ref Api, StageName: !Ref Name}}
			END
			echo 'servers: {orders: {run: test-server, port: 80}}' >p.yaml
			postern run t.yaml p.yaml --var Name=v1 -- test-client http://orders.internal/ '{{url}}'`,
			`left out Table.*cannot reach https://\S+/v1. It stops at name: .*the last output of orders-1:\n  serving /\nexit 3`,
		},
		"an existing network, and a profile for AWS": {
			`echo '{"Vpcs": [{"VpcId": "vpc-0aaaabbbbccccdddd", "CidrBlock": "10.40.0.0/16", "OwnerId": "444455556666", "Region": "eu-west-1"}]}' >a.json
			postern run --existing a.json -- sh -c 'echo $AWS_ACCESS_KEY_ID $AWS_REGION'
			AWS_REGION=eu-west-2 postern run --existing a.json -- sh -c 'echo $AWS_REGION' 2>/dev/null
			printf '[profile p]\nregion=eu-north-1\nendpoint_url=http://127.0.0.1:1\nrole_arn=arn:aws:iam::444455556666:role/r\nsource_profile=s\n' >config
			printf '[profile s]\naws_access_key_id=AKIAMADEUP0000000000\naws_secret_access_key=s\n' >>config
			AWS_CONFIG_FILE=config AWS_PROFILE=p postern run stock.json -- sh -c 'echo $AWS_ACCESS_KEY_ID $STOCK_URL'`,
			`444455556666 eu-west-1\neu-west-2\ntest \S+eu-north-1\S+\nexit 0`,
		},
		"a lost zone, and a fault of a link": {
			`postern run stock.json --fault 'zone us-west-2b down' -- test-client '{{url}}/items'
			postern run stock.json --nodes 1 --edges 1 --fault 'links clients edge1 delay 1ms' -- test-client '{{url}}/items'`,
			`^12 left\n[^\n]*1 hit: a connection has depended on it\n12 left\n[^\n]*: \d+ hits?\nexit 0`,
		},
		"many errors": {
			`postern run stock.json -- sh -c 'echo $POSTERN_CLUSTER_DIR; test-client $(seq -f $STOCK_URL/%g 21)'`,
			`^/\S+/cluster\n.*21 requests got an error; the last 20:\n[^\n]*/test/2 .*exit 3`,
		},
		"a cluster without a supervisor": {
			`postern dev --ports auto --nodes 1 --ready-file ready.json --with project.yaml >/dev/null 2>&1 & dev=$!
			until [ -e ready.json ]; do kill -0 $dev || exit; sleep 0.05; done
			api=http://$(sed -n 's/.*"api": *"\([^"]*\)".*/\1/p' ready.json)
			postern -o json run --api $api -- test-client http://orders.internal/ '{{url}}/missing'
			kill $dev; wait $dev`,
			`^served\n.*\{"failed_requests":[^\n]*\n\{"faults":\[\],"passed":false\}\nexit 0`,
		},
		"a file beside a project": {`echo 'deploy: exit 4' >postern.yaml; postern run stock.json -- false`, `^exit 1`},
		"a cluster that is kept": {
			`postern run stock.json --keep --fault 'api stock down' -- true 2>out & run=$!
			until grep -q Ctrl-C out; do sleep 0.05; done
			kill $run; cat out; wait $run`,
			`the program must be affected.*runs until you press Ctrl-C.*exit 1`,
		},
		"a server that exits before the program": {
			`echo 'servers: {a: {run: test-server, port: 80}, b: {run: "test-client http://a.internal/exit; sleep 1; test-server", port: 80}}' >p.yaml
			postern run p.yaml -- sh -c 'until postern cluster status | grep -q "a-1.*ended"; do sleep 0.1; done'`,
			`a-1 has exited by itself.*exit 1`,
		},
		"a missing program": {`postern run stock.json -- ./missing`, `exit 127`},
		"no program":        {`postern run stock.json -- ./stock.json`, `exit 126`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantFromShell(t, c.script, c.want)
		})
	}
}

func TestRunOnARunningCluster(t *testing.T) {
	t.Parallel()
	wantFromShell(t, `set -e
		trap 'postern cluster down --dir lab >/dev/null' EXIT
		AWS_ACCESS_KEY_ID=444455556666 postern cluster up --dir lab --ports auto --nodes 1 --edges 1 --dns-profile instant --with project.yaml
		export AWS_ACCESS_KEY_ID=444455556666
		run() { postern run --dir lab "$@" || echo "exit $?"; }
		run --fault 'process edge1 pause' -- true
		run --fault 'process n1 pause' --min-hits 1 -- echo a node
		run --fault 'zone us-west-2c down' -- true
		run --fault 'process edge1 kill' -- test-client http://orders.internal/
		run -- sh -c 'test-client $STOCK_URL/first http://orders.internal/exit
			until postern cluster status | grep -q "orders-1.*ended"; do sleep 0.1; done'
		echo later runs
		run -- test-client '{{url}}/items' '{{url}}/second'
		api=$(postern run --dir lab -- sh -c 'echo $POSTERN_API')
		postern run --api $api -- true`,
		`Deployed:\n  STOCK_URL=.*no hits.*exit 1\na node\n[^\n]*1 hit\n`+
			`[^\n]*no connection has depended on it.*exit 1\nserved\n[^\n]*no hits.*exit 1\n.*`+
			`orders-1 has exited by itself.*`+
			`later runs\n12 left\n[^\n]*\n\npostern: 1 request got an error:\n[^\n]*/second[^\n]*\nexit 3\nexit 0`)
}
