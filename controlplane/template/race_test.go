package template

import (
	"strings"
	"testing"
)

func TestMissingDependencies(t *testing.T) {
	const (
		api     = "Api: {Type: AWS::ApiGateway::RestApi}\n"
		account = "Need: {Type: AWS::ApiGateway::Account, Properties: {CloudWatchRoleArn: arn}}\n"
		method  = "Need: {Type: AWS::ApiGateway::Method, Properties: {RestApiId: !Ref Api}}\n"
		stage   = "Need: {Type: AWS::ApiGateway::Stage, Properties: {RestApiId: !Ref Api, StageName: prod}}\n"
		gateway = "Need: {Type: AWS::EC2::VPCGatewayAttachment, Properties: {InternetGatewayId: igw-1}}\n"
		transit = "Need: {Type: AWS::EC2::TransitGatewayAttachment, Properties: {TransitGatewayId: tgw-1, VpcId: vpc-1}}\n" +
			"Table: {Type: AWS::EC2::RouteTable, Properties: {VpcId: vpc-1}}\n"
		policy = "Need: {Type: AWS::IAM::Policy, Properties: {Roles: [!Ref Role], PolicyDocument: 'ec2:CreateNetworkInterface'}}\n"
		role   = "Role: {Type: AWS::IAM::Role}\n"
		inVPC  = "AWS::Lambda::Function, Properties: {Role: !GetAtt Role.Arn, VpcConfig: {}}"
		logged = "AWS::ApiGateway::Stage, Properties: {MethodSettings: [{LoggingLevel: INFO}]}"
	)
	for name, c := range map[string]struct {
		others, subject string
		races           bool
	}{
		"execution logs":            {account, logged, true},
		"access logs":               {account, "AWS::ApiGateway::Deployment, Properties: {StageDescription: {AccessLogSetting: {}}}", true},
		"no logs":                   {account, "AWS::ApiGateway::Stage, Properties: {MethodSettings: [{LoggingLevel: 'OFF'}]}", false},
		"OFF as a Boolean":          {account, "AWS::ApiGateway::Stage, Properties: {MethodSettings: [{LoggingLevel: false}]}", false},
		"a deployment's logs":       {account, "AWS::ApiGateway::Deployment, Properties: {StageDescription: {LoggingLevel: INFO}}", true},
		"an account without a role": {"Need: {Type: AWS::ApiGateway::Account}\n", logged, false},
		"one of two methods": {api + method + strings.Replace(method, "Need", "Other", 1),
			"AWS::ApiGateway::Deployment, Properties: {RestApiId: !Ref Api, Description: !Ref Other}", true},
		"another API's stage": {api + stage, "AWS::ApiGateway::BasePathMapping, Properties: {RestApiId: other, Stage: prod}", false},
		"another gateway":     {transit, "AWS::EC2::Route, Properties: {TransitGatewayId: tgw-2, RouteTableId: !Ref Table}", false},
		"a role from before":  {"", logged, false},
		"one of two roles":    {account + strings.Replace(account, "Need", "Other", 1), logged + ", DependsOn: Other", false},
		"a method":            {api + method, "AWS::ApiGateway::Deployment, Properties: {RestApiId: !Ref Api}", true},
		"another API":         {api + method, "AWS::ApiGateway::Deployment, Properties: {RestApiId: other}", false},
		"a later method": {api + strings.Replace(method, "Method,", "Method, DependsOn: Subject,", 1),
			"AWS::ApiGateway::Deployment, Properties: {RestApiId: !Ref Api}", false},
		"a mapping":       {api + stage, "AWS::ApiGateway::BasePathMapping, Properties: {RestApiId: !Ref Api, Stage: prod}", true},
		"a usage plan":    {api + stage, "AWS::ApiGateway::UsagePlan, Properties: {ApiStages: [{ApiId: !Ref Api, Stage: prod}]}", true},
		"another stage":   {api + stage, "AWS::ApiGateway::BasePathMapping, Properties: {RestApiId: !Ref Api, Stage: test}", false},
		"a route":         {gateway, "AWS::EC2::Route, Properties: {GatewayId: igw-1}", true},
		"a NAT route":     {gateway, "AWS::EC2::Route, Properties: {NatGatewayId: nat-1}", false},
		"a transit route": {transit, "AWS::EC2::Route, Properties: {TransitGatewayId: tgw-1, RouteTableId: !Ref Table}", true},
		"another VPC":     {transit, "AWS::EC2::Route, Properties: {TransitGatewayId: tgw-1, RouteTableId: rtb-1}", false},
		"a function":      {role + policy, inVPC, true},
		"outside a VPC":   {role + policy, "AWS::Lambda::Function, Properties: {Role: !GetAtt Role.Arn}", false},
		"another policy":  {role + strings.Replace(policy, "ec2:", "s3:", 1), inVPC, false},
		"a complete role": {"Role: {Type: AWS::IAM::Role, Properties: {ManagedPolicyArns: [AWSLambdaVPCAccessExecutionRole]}}\n" + policy,
			inVPC, false},
	} {
		messagesOf := func(resources string) []string {
			parsed, err := Parse("Resources:\n  " + strings.ReplaceAll(resources, "\n", "\n  "))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			return parsed.MissingDependencies()
		}
		got := messagesOf(c.others + "Subject: {Type: " + c.subject + "}")
		if c.races != (len(got) == 1 && strings.Contains(got[0], "Add DependsOn: [Need] to Subject")) || !c.races && len(got) > 0 {
			t.Errorf("%s: got %q, want a race: %t", name, got, c.races)
		}
		const indirect = "Between: {Type: AWS::SNS::Topic, DependsOn: Need}\nSubject: {DependsOn: Between, Type: "
		if c.races && len(messagesOf(c.others+indirect+c.subject+"}")) > 0 {
			t.Errorf("%s: a race is reported despite an indirect dependency", name)
		}
	}
}
