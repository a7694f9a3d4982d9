package examples

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	lambdatypes "github.com/aws/aws-sdk-go-v2/service/lambda/types"

	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

func TestCrossAccountFunction(t *testing.T) {
	optional.Tool(t, "python3")
	t.Run("dev", func(t *testing.T) { callAcrossAccounts(start(t)) })
	t.Run("authenticated", func(t *testing.T) { callAcrossAccounts(startAuthenticated(t)) })
}

func callAcrossAccounts(consumer, provider *account) {
	t := consumer.T
	network := consumer.deploy("consumer", "cross-account-function/consumer.yaml", nil)
	url := provider.deploy("provider", "cross-account-function/provider.yaml", map[string]string{"EndpointId": network["EndpointId"]})["Url"]
	consumer.wantAccess("cross-account-function")
	function := network["FunctionName"]

	client := ec2.NewFromConfig(consumer.config())
	interfaces, err := client.DescribeNetworkInterfaces(t.Context(), &ec2.DescribeNetworkInterfacesInput{
		Filters: []ec2types.Filter{{Name: new("interface-type"), Values: []string{"lambda"}}},
	})
	if err != nil || len(interfaces.NetworkInterfaces) != 1 {
		t.Fatalf("got the interfaces %+v, %v; want one of the function", interfaces, err)
	}
	want := fmt.Sprintf(`{"lamps": 7, "caller": %q}`, *interfaces.NetworkInterfaces[0].PrivateIpAddress)
	if got, log := consumer.invokeFunction(function, map[string]any{"url": url}); got != want {
		t.Fatalf("got %s, want %s\n%s", got, want, log)
	}
	consumer.explain(function, url)
	if why := consumer.explain(function, network["EndpointId"]); !strings.Contains(why, network["EndpointGroupId"]) {
		t.Errorf("vpc why does not show the endpoint's security group:\n%s", why)
	}

	// Without the endpoint's ingress rule, the request times out, and the function's log says why.
	_, err = client.RevokeSecurityGroupIngress(t.Context(), &ec2.RevokeSecurityGroupIngressInput{
		GroupId: new(network["EndpointGroupId"]),
		IpPermissions: []ec2types.IpPermission{{
			IpProtocol:       new("tcp"),
			FromPort:         new(int32(443)),
			ToPort:           new(int32(443)),
			UserIdGroupPairs: []ec2types.UserIdGroupPair{{GroupId: new(network["FunctionGroupId"])}},
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	consumer.postern("wait", "--latest")
	poll.Until(t, "the function's log names the security group", func() bool {
		got, log := consumer.invokeFunction(function, map[string]any{"url": url, "timeout": 1})
		if !strings.Contains(got, "timed out") {
			t.Fatalf("got %s without an ingress rule, want a timeout", got)
		}
		return strings.Contains(log, "is stopped: ingress rules "+network["EndpointGroupId"])
	})

	// Without its VpcConfig, the function is on the internet, where the API's name does not exist.
	_, err = lambda.NewFromConfig(consumer.config()).UpdateFunctionConfiguration(t.Context(), &lambda.UpdateFunctionConfigurationInput{
		FunctionName: &function,
		VpcConfig:    &lambdatypes.VpcConfig{SubnetIds: []string{}, SecurityGroupIds: []string{}},
	})
	if err != nil {
		t.Fatal(err)
	}
	got, log := consumer.invokeFunction(function, map[string]any{"url": url})
	if !strings.Contains(got, "URLError") || !strings.Contains(log, "no such host") {
		t.Errorf("got %s outside the VPC, want an unknown host\n%s", got, log)
	}
	provider.remove("provider")
	consumer.remove("consumer")
}

// invokeFunction calls a Lambda function, and returns its response and the tail of its log.
func (a *account) invokeFunction(function string, event any) (response, log string) {
	a.Helper()
	payload, err := json.Marshal(event)
	if err != nil {
		a.Fatal(err)
	}
	input := &lambda.InvokeInput{FunctionName: &function, Payload: payload, LogType: lambdatypes.LogTypeTail}
	output, err := lambda.NewFromConfig(a.config()).Invoke(a.Context(), input)
	if err != nil {
		a.Fatal(err)
	}
	tail, err := base64.StdEncoding.DecodeString(*output.LogResult)
	if err != nil {
		a.Fatal(err)
	}
	return string(output.Payload), string(tail)
}

// startAuthenticated is like start, but runs three nodes that verify signatures. `postern function serve`
// runs the functions of the first account.
func startAuthenticated(t *testing.T) (first, second *account) {
	t.Helper()
	binary := build(t)
	t.Setenv("POSTERN_STRICT", "true")
	c, err := clusters.New(clusters.Config{Binary: binary, Dir: t.TempDir(), Nodes: 3, Edges: 1, Auth: "sigv4"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := clusters.StartAll(t.Context(), c.All()...); err != nil {
		t.Fatal(err)
	}
	id, secret := c.RootKey(t)
	first = &account{T: t, Account: setup.Account{AccessKeyID: id, SecretAccessKey: secret}, binary: binary, api: "http://" + c.Nodes[1].API}
	second = &account{T: t, binary: binary, api: first.api}
	if err := json.Unmarshal([]byte(first.postern("admin", "account", "create", "provider", "-o", "json")), &second.Account); err != nil {
		t.Fatal(err)
	}
	background(t, first.environment(), binary, "function", "serve")
	return first, second
}
