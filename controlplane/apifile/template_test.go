package apifile

import (
	"fmt"
	"strings"
	"testing"
)

func TestWhichAPIOfATemplateIsRead(t *testing.T) {
	const (
		head     = "Transform: AWS::Serverless-2016-10-31\nResources:\n"
		globals  = "Globals: {Api: {Auth: {ResourcePolicy: {SourceVpcWhitelist: [vpc-1111aaaa]}}}}\n"
		own      = "  Own: {Type: AWS::ApiGateway::RestApi, Properties: {Policy: {Statement: own}}}\n"
		bare     = "  Bare: {Type: AWS::ApiGateway::RestApi}\n"
		inBody   = "  Body: {Type: AWS::ApiGateway::RestApi, Properties: {Body: {x-amazon-apigateway-policy: {Statement: body}}}}\n"
		sam      = "  Sam: {Type: AWS::Serverless::Api, Properties: {StageName: prod}}\n"
		queue    = "  Queue: {Type: AWS::SQS::QueuePolicy, Properties: {Policy: {}}}\n"
		remote   = "  Remote: {Type: AWS::ApiGateway::RestApi, Properties: {BodyS3Location: api.yaml}}\n"
		function = "  F: {Type: AWS::Serverless::Function, Properties: {Events: {E: {Type: %s, Properties: {Path: /a, Method: get%s}}}}}\n"
		auth     = ", Auth: {ResourcePolicy: {SourceVpcWhitelist: [vpc-2222bbbb]}}"
	)
	for resources, want := range map[string]string{
		own + bare + queue:                     `{"Statement":"own"}`,
		inBody + bare:                          `{"Statement":"body"}`,
		own + inBody:                           "policies in Body and Own",
		own + sam:                              `{"Statement":"own"}`,
		own + fmt.Sprintf(function, "Api", ""): `{"Statement":"own"}`,
		bare + fmt.Sprintf(function, "Api", auth):                                                                  "vpc-2222bbbb",
		bare + fmt.Sprintf(function, "Api", "") + globals:                                                          "vpc-1111aaaa",
		bare + sam + fmt.Sprintf(function, "Api", ", RestApiId: !Ref Sam") + globals:                               "vpc-1111aaaa",
		own + strings.Replace(sam, "prod", "prod"+auth, 1) + fmt.Sprintf(function, "Api", ", RestApiId: !Ref Sam"): "policies in Own and Sam",
		own + sam + globals:                       "policies in Own and Sam",
		bare + fmt.Sprintf(function, "SQS", auth): ErrNoPolicy.Error(),
		queue:  "no policy of a REST API",
		remote: "from another file: pass that file",
		strings.Replace(remote, "Body", "Policy: {Statement: own}, Body", 1):              `{"Statement":"own"}`,
		strings.Replace(inBody, "Body: {x", "Policy: {Statement: own}, Body: {x", 1):      "and another one in its definition",
		strings.Replace(own, "{Statement: own}", "!Select [3, [a]]", 1):                   fromTemplate,
		strings.Replace(own, "{Statement: own}", "!Select [0, [!ImportValue shared]]", 1): "outside the file [ImportValue.shared]",
	} {
		if got := readOutside(head+resources, Outside{}); !strings.Contains(got, want) {
			t.Errorf("%s\ngot %s, want %s", resources, got, want)
		}
	}
	found, _ := FindIn([]byte(head+strings.Replace(remote, "Body", "Policy: {Statement: own}, Body", 1)), Outside{})
	if len(found.Notes) != 1 {
		t.Errorf("a definition in another file has the notes %q", found.Notes)
	}
}

func TestParametersOfATemplate(t *testing.T) {
	const file = `
Parameters: {Open: {Type: String}, Usual: {Type: String, Default: vpc-1}, Given: {Type: String, Default: a}, Unused: {Type: String, Default: b}}
Globals: {Api: {Auth: {ResourcePolicy: {SourceVpcWhitelist: [!Ref Usual, !Ref Given, %s]}}}}
Resources: {F: {Type: AWS::Serverless::Function, Properties: {Events: {E: {Type: Api, Properties: {Path: /, Method: get}}}}}}
`
	const transform = "Transform: AWS::Serverless-2016-10-31"
	values, _ := ParseValues([]string{"Given=vpc-2"})
	found, err := FindIn(fmt.Appendf(nil, file+transform, "vpc-3"), Outside{Values: values})
	if err != nil || len(found.Notes) != 1 || !strings.HasSuffix(found.Notes[0], ": Usual=vpc-1") {
		t.Errorf("got the notes %q and %v", found.Notes, err)
	}
	open := strings.Replace(file, "SourceVpcWhitelist", "IntrinsicVpcWhitelist", 1)
	if found, err := FindIn(fmt.Appendf(nil, open+transform, "!Ref Open"), Outside{}); err != nil || strings.Contains(found.Notes[0], "Open") {
		t.Errorf("a parameter without a default: got the notes %q and %v", found.Notes, err)
	}
	if got := readOutside(fmt.Sprintf(file+transform, "!Ref Open"), Outside{}); !strings.HasSuffix(got, "[Open]") {
		t.Errorf("an unknown network: got %s", got)
	}
	if got := readOutside("Resources:"+strings.SplitN(file, "Resources:", 2)[1], Outside{}); !strings.Contains(got, transform) {
		t.Errorf("without the transform: got %s", got)
	}
}

func TestIncludedDefinition(t *testing.T) {
	const file = `Resources: {A: {Type: AWS::ApiGateway::RestApi, Properties: {
  Body: {"Fn::Transform": {Name: AWS::Include, Parameters: {Location: %s}}}}}}`
	if got := fmt.Sprint(withLocalIncludes(object{"Location": 1, "Name": "a"})); got != "map[Location:1 Name:a]" {
		t.Errorf("values that are no paths became %s", got)
	}
	const definition = `{"x-amazon-apigateway-policy": {"Statement": "included"}}`
	for location, path := range map[string]string{"api.json": "./api.json", "spec/api.json": "spec/api.json"} {
		outside := Outside{Include: includes(map[string]string{path: definition})}
		if got := readOutside(fmt.Sprintf(file, location), outside); got != `{"Statement":"included"}` {
			t.Errorf("%s: got %s", location, got)
		}
	}
}

func TestWhatElseOfATemplateDecidesAccess(t *testing.T) {
	const file = `
Parameters: {Unused: {Type: String}, Kind: {Type: String, Default: NONE}, Stored: {Type: "AWS::SSM::Parameter::Value<String>", Default: /a}}
Conditions: {Yes1: !Equals [a, a]}
Mappings: {M: {a: {b: c}}}
Resources:
  A: {Type: AWS::ApiGateway::RestApi, Properties: {Policy: {Statement: %s}}}
  %s`
	const functions = "\n  F: {Type: AWS::Lambda::Function}\n  G: {Type: AWS::Lambda::Function}"
	for _, c := range []struct{ statement, other, want string }{
		{"s", "", "A Globals.Api"},
		{"s", "B: {Type: AWS::ApiGateway::Deployment, Condition: Yes1}", "A Globals.Api"},
		{"s", "B: {Type: AWS::SQS::Queue}", "A Globals.Api"},
		{"s", "B: {Type: AWS::EC2::VPCEndpoint}", "A B Globals.Api"},
		{"s", "B: {Type: AWS::ApiGateway::Method, Condition: Yes1}", "A B Conditions Globals.Api"},
		{"s", "B: {Type: AWS::ApiGateway::Method, Properties: {AuthorizationType: !Ref Kind}}", "A B Globals.Api Parameters.Kind"},
		{"s", "B: {Type: AWS::Serverless::Function, Properties: {Events: {E: {Type: Api}}}}", "A B.Events Globals.Api"},
		{"!Ref Stored", "", "A Globals.Api"},
		{"[!Ref Unused, !Ref Kind]", "", "A Globals.Api"},
		{"s", "B: {Type: AWS::ApiGateway::Authorizer, Properties: {AuthorizerUri: !Sub '${F.Arn}'}}" + functions, "A B F.Properties Globals.Api"},
		{"s", "B: {Type: AWS::Serverless::Api, Properties: {Auth: {Authorizers: [!Ref F, !Ref A]}}}" + functions, "A F.Properties Globals.Api"},
		{"!If [Yes1, a, b]", "", "A Conditions Globals.Api"},
		{"!FindInMap [M, a, b]", "", "A Globals.Api Mappings"},
	} {
		if got, _ := uncomparedIn(t, fmt.Sprintf(file, c.statement, c.other), Outside{}); got != c.want {
			t.Errorf("%s %s: got %s, want %s", c.statement, c.other, got, c.want)
		}
	}
}

func TestNoKindOfPolicyCountsAsAnotherSetting(t *testing.T) {
	properties := object{"Policy": "a", "Auth": object{"ResourcePolicy": "b", "Default": "c"}, "Body": object{policyExtension: "d"}}
	if got := fmt.Sprint(withoutPolicies(properties)); got != "map[Auth:map[Default:c] Body:map[]]" {
		t.Errorf("got %s", got)
	}
}
