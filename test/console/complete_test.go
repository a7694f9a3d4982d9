package console_test

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
)

// The lists contain the objects that the console's own forms cannot create.
func TestListsAreComplete(t *testing.T) {
	start(t).shows("functions", "order Registered server")

	a := startAccessLab(t)
	site := "http://" + a.Addresses().API
	submit := func(form url.Values) {
		response := must(http.PostForm(site+"/console/do", form))(t)
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Fatalf("the form %v got the status %d, want 200", form, response.StatusCode)
		}
	}
	submit(url.Values{"_operation": {"apigatewayv2 create-vpc-link"}, "name": {"warehouse"}, "subnet_ids": a.subnets[:1]})
	source := a.shows("vpc-links", "warehouse", a.subnets[0], "aws apigatewayv2 delete-vpc-link")
	link := regexp.MustCompile(`value="(\w+)"[^>]*>\w+ · warehouse`).FindStringSubmatch(source)[1]
	submit(url.Values{"_operation": {"apigatewayv2 delete-vpc-link"}, "vpc_link_id": {link}})
	if _, text := a.page("vpc-links", http.StatusOK); strings.Contains(text, "warehouse") {
		t.Errorf("the deleted link is still listed:\n%s", text)
	}

	const s3 = "com.amazonaws.us-west-2.s3"
	must(a.ec2.CreateVpcEndpoint(t.Context(), &ec2.CreateVpcEndpointInput{VpcId: &a.vpc, ServiceName: new(s3)}))(t)
	a.shows("network", s3)
	a.shows("vpcs/"+a.vpc, s3)
}
