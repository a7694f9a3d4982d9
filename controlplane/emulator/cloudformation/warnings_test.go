package cloudformation_test

import (
	"fmt"
	"strings"
	"testing"

	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
)

// A stack warns about a missing permission only if no later resource grants it.
func TestStackEventsWarnOfLeniencies(t *testing.T) {
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	const template = `
Parameters: {Network: {Type: "AWS::EC2::VPC::Id", Default: vpc-0123456789abcdef0}}
Resources:` + aRole + `
  It: {Type: AWS::Lambda::Function, Properties: {` + code + `}}
  Api: {Type: AWS::ApiGateway::RestApi, Properties: {Name: shop}}
  Any:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Api
      ResourceId: !GetAtt Api.RootResourceId
      HttpMethod: ANY
      AuthorizationType: NONE
      Integration:
        Type: AWS_PROXY
        IntegrationHttpMethod: POST
        Uri: !Sub arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/${It.Arn}/invocations
  Deployment: {Type: AWS::ApiGateway::Deployment, DependsOn: Any, Properties: {RestApiId: !Ref Api, StageName: prod}}
  Permission:
    Type: AWS::Lambda::Permission
    DependsOn: Deployment
    Properties:
      FunctionName: !Ref It
      Action: lambda:InvokeFunction
      Principal: apigateway.amazonaws.com
      SourceArn: !Sub arn:aws:execute-api:us-west-2:${AWS::AccountId}:${Api}/*/%s/
`
	for name, c := range map[string]struct {
		verb  string
		warns bool
	}{
		"all": {"*", false},
		"get": {"GET", true},
		"any": {"ANY", true},
	} {
		s.deploy(name, strings.ReplaceAll(fmt.Sprintf(template, c.verb), "worker", name), "CREATE_COMPLETE")
		events, err := s.DescribeStackEvents(t.Context(), &cloudformationv1.DescribeStackEventsRequest{StackName: &name})
		s.must(nil, err)
		if got := strings.Contains(events.String(), "Invalid permissions on Lambda function"); got != c.warns {
			t.Errorf("a permission for %s: warning = %t, want %t", c.verb, got, c.warns)
		}
		if !strings.Contains(events.String(), "parameter name Network does not exist") {
			t.Errorf("no warning about the parameter: %v", events)
		}
	}
}
