package snapshot

import (
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestVPCLinks(t *testing.T) {
	f := newFeed(t)
	f.update()
	link := func(name string) *statev1.Record {
		return &statev1.Record{Key: key(statev1.Type_TYPE_VPC_LINK, "l1"), Value: &statev1.Record_VpcLink{VpcLink: &apigatewayv1.VpcLink{
			Id: new("l1"), Name: &name, TargetArns: []string{"arn:of:a:balancer"},
		}}}
	}
	f.step("vpclink/l1", puts(link("one")))
	expect(f, "vpclink/l1", &edgev1.VpcLink{}, &edgev1.VpcLink{Id: "l1", Account: account, Region: region, TargetArns: []string{"arn:of:a:balancer"}})
	f.step("", puts(link("renamed")))
	f.step("-vpclink/l1", nil, key(statev1.Type_TYPE_VPC_LINK, "l1"))
}
