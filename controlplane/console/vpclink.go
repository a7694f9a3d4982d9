package console

import (
	"strings"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	apigatewayv2v1 "github.com/posternhq/postern/proto/postern/apigatewayv2/v1"
)

// linkVersion2 is the value of the column Version for a VPC link of the service apigatewayv2.
const linkVersion2 = "2"

func (v *visit) vpcLinksV1() ([]*apigatewayv1.VpcLink, error) {
	return pages(func(position *string) ([]*apigatewayv1.VpcLink, string, error) {
		answer, err := v.gateway.GetVpcLinks(v.ctx, &apigatewayv1.GetVpcLinksRequest{Limit: mostListed, Position: position})
		return answer.GetItem(), answer.GetPosition(), err
	})
}

func (v *visit) vpcLinksV2() ([]*apigatewayv2v1.VpcLink, error) {
	return pages(func(token *string) ([]*apigatewayv2v1.VpcLink, string, error) {
		request := &apigatewayv2v1.GetVpcLinksRequest{NextToken: token}
		answer, err := apigatewayv2v1.NewApiGatewayV2Client(v).GetVpcLinks(v.ctx, request)
		return answer.GetItems(), answer.GetNextToken(), err
	})
}

// vpcLinkRows lists the VPC links of both versions.
func vpcLinkRows(v *visit, _ string) ([][]string, error) {
	first, err := v.vpcLinksV1()
	if err != nil {
		return nil, err
	}
	second, err := v.vpcLinksV2()
	if err = v.without(err); err != nil {
		return nil, err
	}
	all := rows(first, func(l *apigatewayv1.VpcLink) []string {
		return []string{l.GetId(), l.GetName(), "1", l.GetStatus(), strings.Join(l.GetTargetArns(), ", ")}
	})
	return append(all, rows(second, func(l *apigatewayv2v1.VpcLink) []string {
		subnets := strings.Join(l.GetSubnetIds(), ", ")
		return []string{l.GetVpcLinkId(), l.GetName(), linkVersion2, l.GetVpcLinkStatus(), subnets}
	})...), nil
}

// isVersion2Link reports whether a row of vpcLinkRows describes a link of version 2.
func isVersion2Link(row []string) bool { return row[2] == linkVersion2 }
