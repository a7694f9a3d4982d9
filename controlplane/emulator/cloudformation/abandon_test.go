package cloudformation_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/stackreason"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const withFailingCustomResource = `Resources:
  Topic: {Type: AWS::SNS::Topic}
  Seed: {Type: Custom::Seed, Properties: {ServiceToken: !Ref Topic}}
  `

func startSkipping(t *testing.T, continues bool) memoryNode {
	t.Helper()
	s := startEngine(t, continues)
	s.store.Put(t, state.NewRecord(state.SettingsKey(), &statev1.Settings{Strict: true, SkipUnknown: true}))
	return s
}

func TestStackContinuesPastWhatCannotWork(t *testing.T) {
	t.Parallel()
	parameter := func(value string) string {
		return "It: {Type: AWS::SSM::Parameter, Properties: {Type: String, Value: " + value + "}}"
	}
	for name, c := range map[string]struct{ resources, abandoned string }{
		"a secret":         {parameter("'{{resolve:secretsmanager:db}}'"), "Seed"},
		"an element":       {parameter("!Select [1, !GetAtt Seed.Ids]"), "Seed"},
		"a joined list":    {parameter("!Join [',', !GetAtt Seed.Ids]"), "Seed"},
		"a part of an ID":  {parameter("!Select [2, !Split ['|', !Ref Seed]]"), "Seed"},
		"a part of an ARN": {parameter("!Select [1, !Split [/, !Ref Topic]]"), "Seed"},
		"a number":         {"It: {Type: AWS::Logs::LogGroup, Properties: {RetentionInDays: !GetAtt Seed.Days}}", "It Seed"},
		"an alias": {`Zone: {Type: AWS::Route53::HostedZone, Properties: {Name: shop.example}}
  It: {Type: AWS::Route53::RecordSet, Properties: {HostedZoneId: !Ref Zone, Name: shop.example, Type: A,
    AliasTarget: {DNSName: !GetAtt Seed.DomainName, HostedZoneId: Z2FDTNDATAQYW2}}}`, "Seed"},
		"an invented ID": {`Pool: {Type: AWS::EC2::IPAMPool}
  It: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Pool}}`, "It Seed"},
		"a chain": {`Api: {Type: AWS::ApiGateway::RestApi}
  Get: {Type: AWS::ApiGateway::Method, Properties: {RestApiId: !Ref Api, ResourceId: !Ref Seed, HttpMethod: GET}}
  It: {Type: AWS::ApiGateway::Deployment, DependsOn: Get, Properties: {RestApiId: !Ref Api}}
  Stage: {Type: AWS::ApiGateway::Stage, Properties: {RestApiId: !Ref Api, DeploymentId: !Ref It, StageName: a}}`,
			"Get It Seed Stage"},
		"a nested stack": {"Inner: {Type: AWS::CloudFormation::Stack, Properties: {TemplateURL: !GetAtt Seed.Url}}\n  " +
			parameter("!GetAtt Inner.Outputs.Id"), "Inner Seed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSkipping(t, true)
			template := withFailingCustomResource + c.resources
			s.deploy("shop", template, "CREATE_COMPLETE")
			var abandoned []string
			for record := range s.store.StaleView().All(statev1.Type_TYPE_STACK_RESOURCE) {
				if r := record.GetStackResource(); stackreason.Parse(r.GetReason()).Abandoned != "" {
					abandoned = append(abandoned, r.GetLogicalId())
				}
			}
			slices.Sort(abandoned)
			if got := strings.Join(abandoned, " "); got != c.abandoned {
				t.Errorf("the stack has abandoned %q, want %q", got, c.abandoned)
			}
			s.deploy("shop", strings.Replace(template, "{ServiceToken", "{Rows: 2, ServiceToken", 1), "UPDATE_COMPLETE")
			s.delete("shop", "DELETE_COMPLETE")
		})
	}
}

func TestMistakesFailAStackThatContinues(t *testing.T) {
	t.Parallel()
	s := startSkipping(t, true)
	for name, mistake := range map[string]string{
		"range": "It: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.0.0.0/8, Tags: [{Key: a, Value: !Ref Seed}]}}",
		"token": "It: {Type: Custom::Other, Properties: {Rows: 1}}",
		"index": "It: {Type: AWS::SSM::Parameter, Properties: {Type: String, Value: !Select [3, !Split [/, !Ref Logs]]}}\n" +
			"  Logs: {Type: AWS::Logs::LogGroup}",
	} {
		s.deploy(name, withFailingCustomResource+mistake, "ROLLBACK_COMPLETE")
	}
}

func TestSkippingAloneDoesNotContinue(t *testing.T) {
	t.Parallel()
	startSkipping(t, false).deploy("shop", withFailingCustomResource, "ROLLBACK_COMPLETE")
}
