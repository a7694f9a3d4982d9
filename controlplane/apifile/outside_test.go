package apifile

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

const terraformFile = `
variable "stage" { default = "prod" }
locals { endpoints = [var.endpoint] }
resource "aws_api_gateway_rest_api" "shop" {
  endpoint_configuration { types = ["PRIVATE"] }
}
resource "aws_api_gateway_rest_api_policy" "shop" {
  rest_api_id = aws_api_gateway_rest_api.shop.id
  policy      = data.aws_iam_policy_document.shop.json
}
data "aws_iam_policy_document" "shop" {
  statement {
    actions   = ["execute-api:Invoke"]
    resources = ["${aws_api_gateway_rest_api.shop.execution_arn}/${var.stage}/*"]
    condition {
      test     = "StringEquals"
      variable = "aws:SourceVpce"
      values   = VALUES
    }
  }
}
resource "aws_api_gateway_method" "get" { authorization = "AWS_IAM" }
`

const templateFile = `
Parameters: {Endpoint: {Type: String}, Stage: {Type: String, Default: prod}}
Conditions: {IsOpen: !Equals [!Ref Endpoint, none]}
Resources:
  Shop:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Policy:
        Statement:
          Resource: !Sub 'arn:${AWS::Partition}:execute-api:${AWS::Region}:${AWS::AccountId}:*/${Stage}/*'
          Condition: {StringEquals: {aws:SourceVpce: VALUES}}
  Get: {Type: AWS::ApiGateway::Method, Properties: {AuthorizationType: AWS_IAM}}
`

func TestValuesFromOutsideAFile(t *testing.T) {
	for _, c := range []struct {
		file, values, given string
		// want is a part of the policy, and asksFor is the placeholder that the error asks for.
		want, asksFor string
	}{
		{file: terraformFile, values: "local.endpoints", want: `"aws:SourceVpce":["vpce-`},
		{file: terraformFile, values: "local.endpoints", want: `"execute-api:/prod/*"`},
		{file: terraformFile, values: "var.all", given: `var.all=["a","b"]`, want: `["a","b"]`},
		{file: terraformFile, values: `var.stage == "prod" ? ["a"] : ["b"]`, want: `["a"]`},
		{file: terraformFile, values: `var.endpoint == "" ? ["a"] : ["b"]`, asksFor: "var.endpoint"},
		{file: terraformFile, values: `[for e in local.endpoints : e if e != ""]`, asksFor: "var.endpoint"},
		{file: terraformFile, values: `[for e in local.endpoints : upper(e)]`, given: "var.endpoint=a", want: `["A"]`},
		{file: templateFile, values: "!Ref Endpoint", want: `"aws:SourceVpce":"vpce-`},
		{file: templateFile, values: "!Ref Endpoint", want: `"arn:*:execute-api:*:*:*/prod/*"`},
		{file: templateFile, values: "!If [IsOpen, a, b]", asksFor: "Endpoint"},
		{file: templateFile, values: "!If [IsOpen, a, b]", given: "Endpoint=none", want: `"aws:SourceVpce":"a"`},
	} {
		values, _ := ParseValues(strings.Fields(c.given))
		found, err := FindIn([]byte(strings.Replace(c.file, "VALUES", c.values, 1)), Outside{Values: values, AllowsOpaque: true})
		asked := strings.Join(found.Placeholders(), " ")
		if (err != nil) != (c.asksFor != "") || asked != c.asksFor || !strings.Contains(string(found.JSON), c.want) {
			t.Errorf("%s: got %s, the error %v and the placeholders %q", c.values, found.JSON, err, asked)
		}
	}
}

func TestOnlyAChangeOfThePolicyIsCompared(t *testing.T) {
	for _, file := range []string{terraformFile, templateFile} {
		read := func(edits ...string) Attachment {
			found, err := FindIn([]byte(strings.NewReplacer(edits...).Replace(file)), Outside{})
			if err != nil {
				t.Fatal(err)
			}
			return found.Attachment
		}
		old := read("VALUES", `["a"]`)
		if c := Compare(old, read("VALUES", `["b"]`), false); len(c.Doubts) > 0 {
			t.Errorf("a change of the policy has the doubts %q", c.Doubts)
		}
		if c := Compare(old, read("VALUES", `["a"]`, "AWS_IAM", "NONE"), false); len(c.Doubts) == 0 {
			t.Error("a lost authorization has no doubt")
		}
	}
}

func TestBothSidesOfAPlan(t *testing.T) {
	const plan = `{"format_version": "1.2", "terraform_version": "1.9.0", "planned_values": {}, "resource_changes": [
		{"address": "aws_api_gateway_rest_api.a", "mode": "managed", "type": "aws_api_gateway_rest_api",
		 "change": {"before": {"id": "x", "policy": "old"}, "after": {"id": "x", "policy": "old"}}},
		{"address": "aws_api_gateway_rest_api_policy.a", "mode": "managed", "type": "aws_api_gateway_rest_api_policy",
		 "change": {"before": {"rest_api_id": "x", "policy": "old"}, %s}}]}`
	changed := []byte(fmt.Sprintf(plan, `"after": {"rest_api_id": "x", "policy": "new"}`))
	old, oldErr := FindIn(changed, Outside{IsOldSide: true})
	now, err := FindIn(changed, Outside{})
	if err != nil || oldErr != nil || string(old.JSON) != "old" || string(now.JSON) != "new" {
		t.Fatalf("got %s and %s, with the errors %v and %v", old.JSON, now.JSON, oldErr, err)
	}
	if c := Compare(old.Attachment, now.Attachment, false); len(c.Doubts) > 0 {
		t.Errorf("got the doubts %q", c.Doubts)
	}
	if _, err := FindIn([]byte(fmt.Sprintf(plan, `"after": null`)), Outside{}); !errors.Is(err, ErrNoPolicy) {
		t.Errorf("a deleted policy: got %v", err)
	}
	_, err = FindIn([]byte(fmt.Sprintf(plan, `"after": {}, "after_unknown": {"policy": true}`)), Outside{})
	if err == nil || errors.Is(err, ErrNoPolicy) {
		t.Errorf("an unknown policy: got %v", err)
	}
}

func FuzzFindIn(f *testing.F) {
	f.Add(strings.Replace(terraformFile, "VALUES", "local.endpoints", 1))
	f.Add(strings.Replace(templateFile, "VALUES", "!Ref Endpoint", 1))
	f.Fuzz(func(t *testing.T, text string) {
		if found, err := FindIn([]byte(text), Outside{AllowsOpaque: true}); err == nil && found.IsComputed && len(found.JSON) == 0 {
			t.Error("there is neither a policy nor an error")
		}
	})
}
