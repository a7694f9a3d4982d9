package examples

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/posternhq/postern/test/optional"
)

// addresses returns the private addresses of the network interfaces in a security group.
func (a *account) addresses(group string) []string {
	a.Helper()
	found, err := ec2.NewFromConfig(a.config()).DescribeNetworkInterfaces(a.Context(), &ec2.DescribeNetworkInterfacesInput{
		Filters: []types.Filter{{Name: new("group-id"), Values: []string{group}}},
	})
	if err != nil {
		a.Fatal(err)
	}
	var all []string
	for _, eni := range found.NetworkInterfaces {
		all = append(all, *eni.PrivateIpAddress)
	}
	return all
}

// deployBalancer deploys the two templates of an example with a load balancer, and returns their outputs.
func (a *account) deployBalancer(api, balancer string, apiEdits ...string) (network, front map[string]string) {
	a.Helper()
	network = a.deploy("api", api, nil, apiEdits...)
	parameters := map[string]string{"EndpointAddresses": strings.Join(a.addresses(network["EndpointGroupId"]), ",")}
	for _, name := range []string{"VpcId", "SubnetIds", "BalancerGroupId", "ApiId"} {
		parameters[name] = network[name]
	}
	return network, a.deploy("balancer", balancer, parameters)
}

// wantSource checks that a response of the private API names one of the addresses as its caller.
func wantSource(t *testing.T, response string, addresses []string) {
	t.Helper()
	for _, address := range addresses {
		if response == `{"source": "`+address+`"}` {
			return
		}
	}
	t.Errorf("the response is %q, want one of %v as the source", response, addresses)
}

// wantParts checks that a text contains all parts.
func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}

func TestALBWithCustomDomain(t *testing.T) {
	curl := optional.Tool(t, "curl")
	a, _ := start(t)
	network, front := a.deployBalancer("alb-custom-domain/api.yaml", "alb-custom-domain/balancer.yaml")
	a.wantAccess("alb-custom-domain")
	vpc, url := network["VpcId"], front["Url"]
	get := func(args ...string) string {
		return a.postern(append([]string{"vpc", "exec", vpc, "--", curl, "-sS", "-m", "60"}, args...)...)
	}

	wantSource(t, get(url), a.addresses(network["BalancerGroupId"]))
	wantParts(t, get("-i", url+"admin/users"), " 404", "Not here")
	wantParts(t, get("-i", "http://orders.example.com/a?b=c"), " 301", "https://orders.example.com:443/a?b=c")
	wantParts(t, a.explain(vpc, url),
		"HTTPS on port 443", "forwards the request", "2 of 2 targets are healthy", "allow the request")

	a.remove("balancer")
	a.remove("api")
}

func TestPublicToPrivate(t *testing.T) {
	curl := optional.Tool(t, "curl")
	a, _ := start(t)
	network, front := a.deployBalancer("public-to-private/private.yaml", "public-to-private/public.yaml")
	a.wantAccess("public-to-private")
	url, group := front["Url"], network["BalancerGroupId"]

	wantSource(t, a.postern("vpc", "exec", "internet", "--", curl, "-sS", "-m", "60", url), a.addresses(group))
	wantParts(t, a.explain("internet", url), "VPC link", "TCP on port 443", "2 of 2 targets are healthy", network["ApiId"])

	// Without its egress rule, the load balancer cannot reach the endpoint.
	_, err := ec2.NewFromConfig(a.config()).RevokeSecurityGroupEgress(a.Context(), &ec2.RevokeSecurityGroupEgressInput{
		GroupId: &group,
		IpPermissions: []types.IpPermission{{
			IpProtocol: new("tcp"),
			FromPort:   new(int32(443)),
			ToPort:     new(int32(443)),
			IpRanges:   []types.IpRange{{CidrIp: new("10.20.0.0/16")}},
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	explanation, err := a.try("vpc", "why", "internet", url)
	if err == nil {
		t.Error("vpc why succeeds although the load balancer has no egress rule")
	}
	wantParts(t, explanation, "no target is healthy", group, "no rule allows TCP 443 to 10.20.")

	a.remove("balancer")
	a.remove("api")
}

func TestCheckOfAFrontThatCannotSign(t *testing.T) {
	t.Parallel()
	a, _ := start(t)
	a.deployBalancer("public-to-private/private.yaml", "public-to-private/public.yaml",
		"AuthorizationType: NONE", "AuthorizationType: AWS_IAM")
	report, err := a.try("check")
	if exitCode(err) != 2 {
		t.Errorf("got %v, want the exit code 2", err)
	}
	wantParts(t, report, "inner-credentials", "GET / of orders/prod")
}
