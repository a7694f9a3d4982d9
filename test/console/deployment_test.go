package console_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	apitypes "github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/posternhq/postern/deploy/local"
)

var latestChange = regexp.MustCompile(`href="/console/changes/(\d+)"`)

// latestVersion returns the version of the latest change, once that change has arrived everywhere.
func (l *lab) latestVersion() string {
	l.settle()
	source, _ := l.page("changes", http.StatusOK)
	_, list, _ := strings.Cut(source, `id="changes"`)
	return latestChange.FindStringSubmatch(list)[1]
}

// expectChange checks a change's status in the list, and a phrase on its page.
func (l *lab) expectChange(situation, version, status, phrase string) {
	l.Helper()
	source, _ := l.page("changes", http.StatusOK)
	_, list, _ := strings.Cut(source, `id="changes"`)
	row := regexp.MustCompile(`(?s)/changes/` + version + `".*?class="tag[^"]*">([^<]*)`).FindStringSubmatch(list)
	if row[1] != status {
		l.Errorf("%s: the list says %q, want %q", situation, row[1], status)
	}
	_, text := l.page("changes/"+version, http.StatusOK)
	if !strings.Contains(text, phrase) || strings.Contains(text, "Live on") != (status == "Live") {
		l.Errorf("%s: want %q and the status %q in:\n%s", situation, phrase, status, text)
	}
}

// A change is live only at the stages that serve it.
func TestChangesThatNeedDeployment(t *testing.T) {
	a := startAccessLab(t)
	api := a.deployAPI(policyOf(allowAll), pets)
	a.expectChange("a deployment", a.latestVersion(), "Live", "Live on the only edge")
	a.deploy(api, "test", nil)

	a.patch(api, "/name", "wages")
	a.expectChange("a new name", a.latestVersion(), "Live", "Live on the only edge")

	a.patch(api, "/policy", policyOf(denyAll))
	revoked := a.latestVersion()
	a.expectChange("a saved policy", revoked, "Not deployed", "without effect at prod, test until the API is deployed")
	a.patch(api, "/policy", policyOf(allowAll))
	a.expectChange("a policy that was taken back", revoked, "Superseded", "has had no effect")

	a.patch(api, "/disableExecuteApiEndpoint", "true")
	a.expectChange("a disabled endpoint", a.latestVersion(), "Not deployed", "default endpoint")

	must(a.apis.PutGatewayResponse(t.Context(), &apigateway.PutGatewayResponseInput{
		RestApiId:    &api,
		ResponseType: apitypes.GatewayResponseTypeAccessDenied,
		StatusCode:   new("404"),
	}))(t)
	edited := a.latestVersion()
	a.expectChange("a gateway response", edited, "Not deployed", "without effect at prod, test")

	must(a.apis.CreateDeployment(t.Context(), &apigateway.CreateDeploymentInput{RestApiId: &api}))(t)
	a.expectChange("a deployment without a stage", a.latestVersion(), "Not deployed", "without effect at prod, test")

	a.deploy(api, "test", nil)
	a.expectChange("a deployment to one stage", a.latestVersion(), "Live", "Live on the only edge")
	a.expectChange("an edit that one stage serves", edited, "Partly deployed", "without effect at prod until")

	a.deploy(api, "prod", &apitypes.DeploymentCanarySettings{PercentTraffic: 10})
	a.expectChange("a canary", a.latestVersion(), "Partly deployed", "at prod outside its canary")

	must(a.apis.DeleteStage(t.Context(), &apigateway.DeleteStageInput{RestApiId: &api, StageName: new("prod")}))(t)
	a.expectChange("a deleted stage", a.latestVersion(), "Live", "Live on the only edge")
	a.expectChange("an edit that every stage serves", edited, "Live", "Live on the only edge")
}

// A change is not live while one of its effects is scheduled for later.
func TestChangesThatTakeEffectLater(t *testing.T) {
	l, _ := run(t, local.Config{DefaultProfile: "aws", Nodes: 1, Edges: 1})
	network := ec2.NewFromConfig(clientAt("http://"+l.Addresses().API, "123456789012", "x"))
	subnet := must(network.DescribeSubnets(t.Context(), &ec2.DescribeSubnetsInput{}))(t).Subnets[0]
	must(network.CreateVpcEndpoint(t.Context(), &ec2.CreateVpcEndpointInput{
		VpcId:           subnet.VpcId,
		VpcEndpointType: ec2types.VpcEndpointTypeInterface,
		ServiceName:     new("com.amazonaws.us-west-2.execute-api"),
		SubnetIds:       []string{*subnet.SubnetId},
	}))(t)
	source, _ := l.page("changes", http.StatusOK)
	l.shows("changes/"+latestChange.FindStringSubmatch(source)[1], "Not in effect yet: the endpoint is pending")
}
