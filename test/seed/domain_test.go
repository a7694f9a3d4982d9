package seed_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	r53types "github.com/aws/aws-sdk-go-v2/service/route53/types"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// domainName creates a custom domain name.
func (w *world) domainName(name string, kind types.EndpointType) *apigateway.CreateDomainNameOutput {
	w.Helper()
	return must[*apigateway.CreateDomainNameOutput](w, "create the domain name "+name)(w.api.CreateDomainName(w.ctx, &apigateway.CreateDomainNameInput{
		DomainName: &name, EndpointConfiguration: &types.EndpointConfiguration{Types: []types.EndpointType{kind}},
	}))
}

// TestS38_EdgeOptimizedDomainName calls a public API from a VPC whose private DNS captures all API Gateway names. A
// custom domain name is the workaround.
func TestS38_EdgeOptimizedDomainName(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	v := w.vpc("a")
	e := w.endpointIn(v)
	private, public := w.privateAPI(onlyVPC(v.id)), w.publicAPI(types.EndpointTypeEdge)
	distributed, regional := w.domainName("api.s38.example.com", types.EndpointTypeEdge), w.domainName("regional.s38.example.com", types.EndpointTypeRegional)
	zone := must[*route53.CreateHostedZoneOutput](w, "create a hosted zone")(w.route53.CreateHostedZone(w.ctx, &route53.CreateHostedZoneInput{
		Name: aws.String("s38.example.com"), CallerReference: aws.String("s38"),
	}))
	for name, target := range map[*string]*r53types.AliasTarget{
		distributed.DomainName: {HostedZoneId: distributed.DistributionHostedZoneId, DNSName: distributed.DistributionDomainName},
		regional.DomainName:    {HostedZoneId: regional.RegionalHostedZoneId, DNSName: regional.RegionalDomainName},
	} {
		must[*apigateway.CreateBasePathMappingOutput](w, "map the domain name")(w.api.CreateBasePathMapping(w.ctx, &apigateway.CreateBasePathMappingInput{
			DomainName: name, RestApiId: &public.id,
		}))
		must[*route53.ChangeResourceRecordSetsOutput](w, "point to the API")(w.route53.ChangeResourceRecordSets(w.ctx, &route53.ChangeResourceRecordSetsInput{
			HostedZoneId: zone.HostedZone.Id,
			ChangeBatch: &r53types.ChangeBatch{Changes: []r53types.Change{{Action: r53types.ChangeActionCreate, ResourceRecordSet: &r53types.ResourceRecordSet{
				Name: name, Type: r53types.RRTypeA, AliasTarget: target,
			}}}},
		}))
	}
	w.settle()
	url := "https://" + *distributed.DomainName + "/test" // The mapping has no stage, so the path includes it.
	w.served("the public API by its edge-optimized name, from the VPC", w.call(v.id, url), public)
	w.served("the public API by its regional name, from the VPC", w.call(v.id, "https://"+*regional.DomainName+"/test"), public)
	w.served("the private API by its own name, from the VPC", w.call(v.id, private.url()), private)
	w.forbidden("the public API by its own name, from the VPC", w.call(v.id, public.url()))
	w.served("the public API by its edge-optimized name, from the internet", w.call(internet, url), public)

	why := func(target string) *adminv1.ExplainConnectionResponse {
		t.Helper()
		return must[*adminv1.ExplainConnectionResponse](w, "explain the connection")(w.lab.admin.ExplainConnection(w.ctx, &adminv1.ExplainConnectionRequest{Client: v.id, Target: target}))
	}
	path := why(public.url()).GetPaths()[0]
	if last := path.GetHops()[len(path.GetHops())-1]; path.GetReached() || last.GetKind() != "API" || !strings.Contains(last.GetDetail(), "disable the private DNS of "+e.id) {
		t.Errorf("the way to the public API: %v", path)
	}
	if path := why(private.id).GetPaths()[0]; !path.GetReached() {
		t.Errorf("the way to the private API: %v", path)
	}
	if captured := why(e.id).GetCapturedApis(); !slices.Contains(captured, public.id) || slices.Contains(captured, private.id) {
		t.Errorf("the endpoint captures %q", captured)
	}
}
