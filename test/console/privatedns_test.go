package console_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/test/poll"
)

// The page for the request that creates an endpoint tracks the endpoint's private DNS, which takes a minute to appear.
func TestPrivateDNSOnItsWay(t *testing.T) {
	l, _ := run(t, local.Config{DefaultProfile: "aws", Nodes: 1, Edges: 1})
	site := "http://" + l.Addresses().API
	network := ec2.New(ec2.Options{BaseEndpoint: &site, Region: l.region, Credentials: credentials.NewStaticCredentialsProvider("123456789012", "x", "")})
	vpc := must(network.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{}))(t).Vpcs[0]
	subnets := must(network.DescribeSubnets(t.Context(), &ec2.DescribeSubnetsInput{}))(t).Subnets
	must(network.CreateVpcEndpoint(t.Context(), &ec2.CreateVpcEndpointInput{
		VpcId: vpc.VpcId, VpcEndpointType: types.VpcEndpointTypeInterface, ServiceName: aws.String("com.amazonaws.us-west-2.execute-api"), SubnetIds: []string{*subnets[0].SubnetId},
	}))(t)
	read := func(path string) string {
		answer := must(http.Get(site + path))(t)
		defer answer.Body.Close()
		return string(must(io.ReadAll(answer.Body))(t))
	}
	_, link, _ := strings.Cut(read("/console/changes"), `href="/console/changes/`)
	version, _, _ := strings.Cut(link, `"`)
	// The page can show the duration only after the DNS server has the endpoint.
	poll.Until(t, "the page says for how long the name is not visible", func() bool {
		_, row, _ := strings.Cut(read("/console/changes/"+version), `<td class="id">*.execute-api.us-west-2.amazonaws.com.`)
		return strings.HasPrefix(row, "<td>not visible, for ")
	})
}
