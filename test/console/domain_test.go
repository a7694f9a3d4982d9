package console_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
)

func TestPageOfAPIListsItsDomainNames(t *testing.T) {
	l := start(t)
	r := reader{t, l.Addresses().API}
	apis := apigateway.NewFromConfig(clientAt("http://"+r.api, "123456789012", "x"))
	mapAPI := func(domain string) (id string) {
		api := must(apis.ImportRestApi(t.Context(), &apigateway.ImportRestApiInput{Body: []byte(definition)}))(t)
		must(apis.CreateDeployment(t.Context(), &apigateway.CreateDeploymentInput{RestApiId: api.Id, StageName: new("test")}))(t)
		must(apis.CreateDomainName(t.Context(), &apigateway.CreateDomainNameInput{
			DomainName:            &domain,
			EndpointConfiguration: &types.EndpointConfiguration{Types: []types.EndpointType{types.EndpointTypeRegional}},
		}))(t)
		mapping := &apigateway.CreateBasePathMappingInput{DomainName: &domain, RestApiId: api.Id, Stage: new("test")}
		must(apis.CreateBasePathMapping(t.Context(), mapping))(t)
		return *api.Id
	}
	const own, other = "orders.example.com", "returns.example.com"
	id := mapAPI(own)
	mapAPI(other)
	if _, text := r.read("/console/apis/"+id, nil); !strings.Contains(text, own) || strings.Contains(text, other) {
		t.Errorf("the page must list %s, and not %s:\n%s", own, other, text)
	}
}
