package console_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/test/poll"
)

// TestAssociation associates an endpoint in the browser, follows its name through DNS, and disassociates it.
func TestAssociation(t *testing.T) {
	chromium(t)
	l, _ := run(t, local.Config{DefaultProfile: "aws", Nodes: 1, Edges: 1})
	b := openTab(t, "http://"+l.Addresses().API)
	r := reader{t, l.Addresses().API}
	keys := credentials.NewStaticCredentialsProvider("123456789012", "x", "")
	network := ec2.New(ec2.Options{BaseEndpoint: &b.site, Region: l.region, Credentials: keys})
	apis := apigateway.New(apigateway.Options{BaseEndpoint: &b.site, Region: l.region, Credentials: keys})
	subnet := must(network.DescribeSubnets(t.Context(), &ec2.DescribeSubnetsInput{}))(t).Subnets[0]
	endpoint := must(network.CreateVpcEndpoint(t.Context(), &ec2.CreateVpcEndpointInput{
		VpcId:           subnet.VpcId,
		VpcEndpointType: types.VpcEndpointTypeInterface,
		ServiceName:     aws.String("com.amazonaws.us-west-2.execute-api"),
		SubnetIds:       []string{*subnet.SubnetId},
		TagSpecifications: []types.TagSpecification{{
			ResourceType: types.ResourceTypeVpcEndpoint,
			Tags:         []types.Tag{{Key: aws.String("Name"), Value: aws.String("shop-vpce")}},
		}},
	}))(t).VpcEndpoint
	api := must(apis.ImportRestApi(t.Context(), &apigateway.ImportRestApiInput{
		Body:       []byte(definition),
		Parameters: map[string]string{"endpointConfigurationTypes": "PRIVATE"},
	}))(t)
	must(apis.CreateDeployment(t.Context(), &apigateway.CreateDeploymentInput{RestApiId: api.Id, StageName: aws.String("prod")}))(t)
	host := *api.Id + "-" + *endpoint.VpcEndpointId + ".execute-api.us-west-2.amazonaws.com"
	page := "/console/apis/" + *api.Id
	r.press("dns advance 15m")
	// Slow the DNS clock down, so that the name is still propagating however slow the machine is.
	r.press("dns clock --speed 0.01")

	b.goTo(page)
	b.unfold("Associate an endpoint with the API")
	b.press("Associate")
	b.until(host)
	b.until("Name servers 0 of 4")
	b.until("remaining")
	change := look[string](b, `document.querySelector('#associations a[href^="/console/changes/"]').pathname`)
	for _, visit := range []struct{ path, want string }{
		{page, "Propagating"},
		{change, "Associated endpoint shop-vpce with API orders"},
		{change, "name server ns4"},
		{"/console/changes", "Latest DNS change"},
		{"/console/changes?filter=deployed", "Deployed orders to prod"},
	} {
		b.as(390, "dark")
		b.goTo(visit.path)
		b.until(visit.want)
		b.accessible(visit.path)
	}
	if text := b.text(); strings.Contains(text, "Created VPC endpoint") {
		t.Errorf("the search lists other changes:\n%s", text)
	}

	// The open page follows the name without being reloaded.
	b.as(1400, "light")
	b.goTo(page)
	r.press("dns advance 15m")
	b.until("Visible in DNS")
	look[any](b, "window.confirm = () => true; 0")
	b.press("Disassociate")
	b.until("Disassociated, name still propagating")
	r.shows("/console/changes", "Disassociated endpoint shop-vpce from API orders")
	r.press("dns advance 1h")
	poll.Until(t, "the name has left the page", func() bool { return strings.Contains(b.text(), "No endpoint is associated") })
}
