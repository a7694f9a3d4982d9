package policy

import (
	"errors"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
)

func TestPlaceholdersHideNoChange(t *testing.T) {
	const template = `{"Version": "2012-10-17", "Statement": [{"Sid": "A", "Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke",
		"Resource": ["execute-api:/*/GET/*", "execute-api:/*/PUT/*"], "Condition": {"ArnEquals": {"aws:PrincipalArn": "${role}"}}}]}`
	wider := strings.Replace(template, "/GET/", "/*/", 1)
	reordered := strings.NewReplacer("GET", "PUT", "PUT", "GET", `"A"`, `"B"`, "[{", "{", "}]", "}").Replace(template)
	ofStrings := strings.Replace(template, "ArnEquals", "StringEquals", 1)
	const service = `{service: a, custom: {vpce: vpce-1, other: a}, provider: {apiGateway: {resourcePolicy: [{Effect: Allow, Principal: "*",
		Action: "*", Resource: "*", Condition: {StringEquals: {"aws:SourceVpce": "${self:custom.vpce}"}}}]}}}`
	for name, c := range map[string]struct {
		old, changed, variable string
		want                   error
	}{
		"a wider template":      {template, wider, "unused=a", cli.ExitUnknown},
		"its value":             {template, wider, "role=arn:aws:iam::111122223333:role/a", cli.ExitCouldNot},
		"a reordered template":  {template, reordered, "unused=a", nil},
		"a redundant resource":  {ofStrings, strings.Replace(ofStrings, `/PUT/*"`, `/PUT/*", "execute-api:/*/PUT/a"`, 1), "unused=a", nil},
		"a changed source":      {service, strings.Replace(service, "vpce-1", "vpce-2", 1), "self:custom.vpce=vpce-1", cli.ExitUnknown},
		"another changed value": {service, strings.Replace(service, "other: a", "other: b", 1), "self:custom.vpce=vpce-1", nil},
	} {
		command := diffCmd{Old: writeFile(t, "old", c.old), New: writeFile(t, "new", c.changed), ExitCode: true}
		command.Var = []string{c.variable}
		var output strings.Builder
		if err := command.Run(t.Context(), &cli.Globals{Stdout: &output, Stderr: &output}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v:\n%s", name, err, c.want, &output)
		}
	}
	test := evalCmd{}
	test.File = writeFile(t, "policy", template)
	test.Requests = writeFile(t, "requests",
		`{"resource": "arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/GET/a", "expect": "deny"}`)
	var output strings.Builder
	if err := test.Run(t.Context(), &cli.Globals{Stdout: &output, Stderr: &output}); !errors.Is(err, cli.ExitUnknown) {
		t.Errorf("a test of a template: got %v:\n%s", err, &output)
	}
}

func TestComputedPoliciesAreEqualOnlyForTheSameValues(t *testing.T) {
	const template = `
Parameters: {Vpce: {Type: "AWS::SSM::Parameter::Value<String>", Default: /ours}, Other: {Type: String, Default: unused}}
Resources: {A: {Type: AWS::ApiGateway::RestApi, Properties: {Policy: {Statement: {Effect: Allow, Principal: "*", Action: "*",
  Resource: "execute-api:/*", Condition: {StringEquals: {"aws:SourceVpce": !Ref Vpce}}}}}}}`
	const module = `
data "aws_ssm_parameter" "vpce" { name = "/ours" }
data "aws_ssm_parameter" "other" { name = "unused" }
data "aws_region" "own" {}
resource "aws_api_gateway_rest_api_policy" "p" {
  rest_api_id = aws_api_gateway_rest_api.a.id
  policy = jsonencode({Statement = {Effect = "Allow", Principal = "*", Action = "*", Resource = "execute-api:/*",
    Condition = {StringEquals = {"aws:SourceVpce" = data.aws_ssm_parameter.vpce.value}}}})
}`
	const location = "arn:aws:execute-api:${data.aws_region.own.region}:${data.aws_caller_identity.own.account_id}:"
	const ownAPI = location + "${aws_api_gateway_rest_api.a.id}/*"
	// toARN returns the edit that replaces the Resource with a variation of the API's own ARN.
	toARN := func(part, replacement string) []string {
		return []string{"execute-api:/*", strings.Replace(ownAPI, part, replacement, 1)}
	}
	secondRegion := strings.Replace(ownAPI, "aws_region.own", "aws_region.second", 1)
	for name, c := range map[string]struct {
		old   string
		edits []string
		want  error
	}{
		"another stored parameter": {template, []string{"/ours", "/theirs"}, cli.ExitUnknown},
		"a parameter's lost path":  {template, []string{", Default: /ours", ""}, cli.ExitUnknown},
		"an unused parameter":      {template, []string{"unused", "changed"}, nil},
		"another data source":      {module, []string{"/ours", "/theirs"}, cli.ExitUnknown},
		"an unused data source":    {module, []string{"unused", "changed"}, nil},
		"the own ARN":              {module, []string{"execute-api:/*", ownAPI}, nil},
		"the own account":          {module, []string{"execute-api:/*", location + "*"}, nil},
		"one method of the API":    {module, []string{"execute-api:/*", ownAPI + "/GET/*"}, cli.ExitCouldNot},
		"another API":              {module, toARN(".a.id", ".b.id"), cli.ExitCouldNot},
		"another account":          {module, toARN("caller_identity", "other"), cli.ExitUnknown},
		"the caller's user ID":     {module, toARN("account_id", "user_id"), cli.ExitUnknown},
		"the own partition":        {module, toARN(":aws:", ":${data.aws_partition.own.partition}:"), nil},
		"another partition":        {module, toARN(":aws:", ":aws-cn:"), cli.ExitUnknown},
		"a variable partition":     {module, toARN(":aws:", ":${var.partition}:"), cli.ExitUnknown},
		"the region's name":        {module, toARN("own.region", "own.name"), nil},
		"the region's description": {module, toARN("own.region", "own.description"), cli.ExitUnknown},
		"two sources of a region":  {module, []string{`"execute-api:/*"`, `["` + ownAPI + `", "` + secondRegion + `"]`}, nil},
		"another region":           {module, []string{"execute-api:/*", ownAPI, "{}", "{ provider = aws.west }"}, cli.ExitUnknown},
	} {
		changed := strings.NewReplacer(c.edits...).Replace(c.old)
		command := diffCmd{Old: writeFile(t, "old", c.old), New: writeFile(t, "new", changed), ExitCode: true, OnlyPolicies: true}
		var output strings.Builder
		if err := command.Run(t.Context(), &cli.Globals{Stdout: &output, Stderr: &output}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v:\n%s", name, err, c.want, &output)
		}
	}
}
