package apifile

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// readOutside returns a file's policy, or else its error and the placeholders that the error asks for.
func readOutside(text string, outside Outside) string {
	found, err := FindIn([]byte(text), outside)
	if err != nil {
		return fmt.Sprintf("error: %v %v", err, found.Placeholders())
	}
	return string(found.JSON)
}

func includes(files map[string]string) func(string) ([]byte, error) {
	return func(path string) ([]byte, error) {
		if text, exists := files[path]; exists {
			return []byte(text), nil
		}
		return nil, errors.New("there is no " + path)
	}
}

func TestTerraformExpressions(t *testing.T) {
	const file = `
variable "open" {}
variable "named" { default = "n" }
locals {
  first  = local.second
  second = local.first
}
data "aws_iam_policy_document" "d" {
  count = 1
  statement { sid = "S" }
}
resource "aws_api_gateway_rest_api" "a" {
  policy = jsonencode({Value = %s})
}`
	files := includes(map[string]string{
		"./raw": "${kept}", "plain": "is ${v}", "branch": `${v == "" ? 1 : 2}`, "broken": "${",
	})
	for _, c := range []struct{ expression, given, want string }{
		{`var.named`, "", `"n"`},
		{`var.named`, "var.named=7", `"7"`},
		{`var.named`, "var.named=true", `:true`},
		{`var.open`, "", `"${var.open}"`},
		{`var.elsewhere`, "", `"${var.elsewhere}"`},
		{`named`, "", `"${named}"`},
		{`join("-", ["a", var.open])`, "", `"a-${var.open}"`},
		{`aws_vpc_endpoint.e[*].id`, "", `["${aws_vpc_endpoint.e[*].id}"]`},
		{`aws_vpc_endpoint.e[*].id`, `aws_vpc_endpoint.e[*].id=["a","b"]`, `["a","b"]`},
		{`var.open[*].id`, "", "outside the file [var.open]"},
		{`[{id = "a"}][*].id`, "", `["a"]`},
		{`aws_api_gateway_rest_api.a.arn`, "", `"arn:aws:apigateway:`},
		{`lower("A")`, "", `"a"`},
		{`[for x in ["a"] : x]`, "", `["a"]`},
		{`data.aws_iam_policy_document.d[0].json`, "", `\"Sid\":\"S\"`},
		{`data.aws_iam_policy_document.d.id`, "", `"${data.aws_iam_policy_document.d.id}"`},
		{`data.aws_iam_policy_document.d`, "", `"${data.aws_iam_policy_document.d}"`},
		{`data.aws_iam_policy_document.other.json`, "", `"${data.aws_iam_policy_document.other.json}"`},
		{`aws_api_gateway_rest_api.a.json`, "", `"${aws_api_gateway_rest_api.a.json}"`},
		{`"${aws_api_gateway_rest_api.a.execution_arn}/*"`, "", `"execute-api:/*"`},
		{`file("${path.module}/raw")`, "", `"${kept}"`},
		{`templatefile("plain", {v = "x"})`, "", `"is x"`},
		{`templatefile("plain", {})`, "", "has an expression"},
		{`templatefile("branch", {v = "x"})`, "", "branch has more than substitutions"},
		{`templatefile("broken", {v = "x"})`, "", "broken has more than substitutions"},
		{`templatefile("missing", {})`, "", "there is no missing; pass the output of `terraform show"},
		{`lower(var.open)`, "", "depends on a value from outside the file [var.open]"},
		{`concat(var.open, ["a"])`, "", "depends on a value from outside the file [var.open]"},
		{`[uuid(), lower(var.open)]`, "", "a call of uuid, which Postern does not evaluate; pass"},
		{`concat("a", ["b"])`, "", "has an expression"},
		{`local.first`, "", "has a cycle"},
	} {
		values, _ := ParseValues(strings.Fields(c.given))
		if got := readOutside(fmt.Sprintf(file, c.expression), Outside{Values: values, Include: files}); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", c.expression, got, c.want)
		}
	}
	if got := readOutside(fmt.Sprintf(file, `file("a")`), Outside{}); !strings.Contains(got, "the file includes a") {
		t.Errorf("without access to other files: got %s", got)
	}
}

func TestLocalsCannotGrowWithoutBounds(t *testing.T) {
	text := "resource \"aws_api_gateway_rest_api\" \"a\" { policy = local.l11 }\nlocals {\nl0 = \"" + strings.Repeat("x", 8<<10) + "\"\n"
	for i := range 11 {
		text += fmt.Sprintf("l%d = \"${local.l%d}${local.l%[2]d}\"\n", i+1, i)
	}
	if got := readOutside(text+"}", Outside{}); !strings.Contains(got, "more than 16 MB") {
		t.Errorf("got %.100s", got)
	}
}

func TestTerraformDocuments(t *testing.T) {
	const file = "data \"aws_iam_policy_document\" \"d\" {\n%s\nstatement {\nactions = [\"execute-api:Invoke\"]\n%s\n}\n}"
	principals := func(block, kind string) string {
		return fmt.Sprintf("%s {\ntype = %q\nidentifiers = [\"*\"]\n}", block, kind)
	}
	for _, c := range []struct{ outer, inner, want string }{
		{"", "", `[{"Action":["execute-api:Invoke"],"Effect":"Allow"}]`},
		{"", principals("principals", "*"), `"Principal":"*"`},
		{"", principals("not_principals", "AWS"), `"NotPrincipal":{"AWS":["*"]}`},
		{"", `resources = ["&{aws:username}"]`, `["${aws:username}"]`},
		{"", `dynamic "condition" {}`, "has a dynamic block"},
		{`dynamic "statement" {}`, "", "has a dynamic block"},
		{`source_policy_documents = []`, "", "has source_policy_documents"},
	} {
		if got := readOutside(fmt.Sprintf(file, c.outer, c.inner), Outside{}); !strings.Contains(got, c.want) {
			t.Errorf("%s%s: got %s, want %s", c.outer, c.inner, got, c.want)
		}
	}
}

func TestWhichTerraformBlockIsRead(t *testing.T) {
	const (
		api      = "resource \"aws_api_gateway_rest_api\" \"a\" { policy = \"own\" }\n"
		second   = "resource \"aws_api_gateway_rest_api_policy\" \"b\" { policy = \"second\" }\n"
		bare     = "resource \"aws_api_gateway_rest_api\" \"c\" {}\n"
		bucket   = "resource \"aws_s3_bucket_policy\" \"s\" { policy = \"execute-api\" }\n"
		document = "data \"aws_iam_policy_document\" \"d\" {\nstatement { actions = [\"execute-api:Invoke\"] }\n}\n"
		trust    = "data \"aws_iam_policy_document\" \"t\" {\nstatement { actions = [\"sts:AssumeRole\"] }\n}\n"
	)
	for _, c := range []struct{ file, choice, want string }{
		{api + bare + bucket + document, "", "own"},
		{bare + bucket + document + trust, "", "execute-api:Invoke"},
		{api + document, "data.aws_iam_policy_document.d", "execute-api:Invoke"},
		{api + second, "aws_api_gateway_rest_api_policy.b", "second"},
		{api + second, "", "name one with --select"},
		{api, "misspelt", "name one with --select"},
		{bare + trust, "", errHCL.Error()},
		{api + "resource {", "", errHCL.Error()},
		{strings.Replace(api, `"own"`, "var.policy", 1), "", "a policy from another file"},
		{strings.Replace(api, `"own"`, `"[${var.policy}]"`, 1), "", "[${var.policy}]"},
	} {
		if got := readOutside(c.file, Outside{Choice: c.choice}); !strings.Contains(got, c.want) {
			t.Errorf("%s\nwith the choice %q: got %s, want %s", c.file, c.choice, got, c.want)
		}
	}
}

func TestEndpointTypeOfATerraformFile(t *testing.T) {
	const file = "resource \"aws_api_gateway_rest_api\" \"a\" {\npolicy = \"p\"\n%s\n}"
	for block, want := range map[string]string{
		`endpoint_configuration { types = ["PRIVATE"] }`: "PRIVATE",
		`endpoint_configuration { types = var.types }`:   "",
		`endpoint_configuration {}`:                      "",
		`other { types = ["PRIVATE"] }`:                  "",
	} {
		found, err := FindIn(fmt.Appendf(nil, file, block), Outside{})
		if err != nil || found.describe().endpointType != want {
			t.Errorf("%s: got %q and %v, want %q", block, found.Kind, err, want)
		}
	}
}

// uncomparedIn lists the parts of a file in which a change makes a comparison inconclusive.
func uncomparedIn(t *testing.T, text string, outside Outside) (names string, parts map[string]string) {
	t.Helper()
	found, err := FindIn([]byte(text), outside)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	parts = found.describe().uncompared
	return strings.Join(slices.Sorted(maps.Keys(parts)), " "), parts
}

func TestCountOfADocumentIsNotIgnored(t *testing.T) {
	const file = "data \"aws_iam_policy_document\" \"d\" {\ncount = var.on\nstatement { actions = [\"execute-api:Invoke\"] }\n}"
	if _, parts := uncomparedIn(t, file, Outside{}); parts["data.aws_iam_policy_document.d"] != "var.on" {
		t.Errorf("got %q", parts)
	}
}

func TestWhatDefaultsHideIsNamed(t *testing.T) {
	const file = "variable \"env\" { default = \"dev\" }\nresource \"aws_api_gateway_rest_api\" \"a\" { policy = %s }"
	for _, expression := range []string{`var.env == "prod" ? "unseen" : "p"`, `{prod = "unseen", dev = "p"}[var.env]`} {
		_, parts := uncomparedIn(t, fmt.Sprintf(file, expression), Outside{})
		found, _ := FindIn(fmt.Appendf(nil, file, expression), Outside{})
		if !strings.Contains(fmt.Sprint(parts), "unseen") || !strings.Contains(found.Notes[0], `var.env="dev"`) {
			t.Errorf("%s: got the parts %q and the notes %q", expression, parts, found.Notes)
		}
	}
}
