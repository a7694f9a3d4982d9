package apifile

import (
	"regexp"
	"strings"
	"testing"
)

func TestOpaqueConstantHasTheFormOfItsPlace(t *testing.T) {
	const role = `"arn:aws:iam::\d{12}:role/opaque\w{8}"`
	condition := func(operator, key string) string {
		return `"Condition": {"` + operator + `": {"` + key + `": "${x}"}}`
	}
	for element, want := range map[string]string{
		`"Principal": {"AWS": "${AWS::AccountId}"}`:                         `"\d{12}"`,
		`"Principal": {"AWS": "${data.aws_caller_identity.me.account_id}"}`: `"\d{12}"`,
		`"Principal": {"AWS": ["${x}"]}`:                                    role,
		`"Resource": "${x}/*"`:                                              `"arn:aws:execute-api:xx-[a-z]+-1:\d{12}:\w{10}/\*"`,
		`"Resource": "arn:${p}:execute-api:${r}:${a}:${i}/*"`:               `"arn:aws:execute-api:xx-[a-z]+-1:\d{12}:\w{10}/\*"`,
		`"Resource": "arn:aws:execute-api:*:*:a/${x}/b:${y}"`:               `:a/opaque\w{8}/b:opaque\w{8}"`,
		`"Resource": "arn:aws:s3:::${x}"`:                                   `"arn:aws:s3:::opaque\w{8}"`,
		`"Resource": "a:${p}:b:${r}:${a}"`:                                  `"a:opaque\w{8}:b:opaque\w{8}:opaque\w{8}"`,
		`"Resource": "a/${aws:username}/${x}"`:                              `"a/\$\{aws:username\}/opaque\w{8}"`,
		condition("ArnLike", "k"):                                           role,
		condition("StringEquals", "aws:PrincipalArn"):                       role,
		condition("ForAnyValue:StringEquals", "aws:SourceVpce"):             `"vpce-\w{17}"`,
		condition("StringEquals", "aws:SourceVpc"):                          `"vpc-\w{17}"`,
		condition("StringEquals", "aws:PrincipalAccount"):                   `"\d{12}"`,
		condition("StringLike", "aws:UserAgent"):                            `"opaque\w{8}"`,
		condition("IpAddress", "aws:SourceIp"):                              `"\$\{x\}"`,
	} {
		got := withOpaqueConstants(Policy{JSON: []byte(`{"Statement": {` + element + `}}`)})
		if !regexp.MustCompile(want).Match(got.JSON) || got.HasOpaqueResource != strings.Contains(element, "Resource") {
			t.Errorf("%s became %s, want %s", element, got.JSON, want)
		}
	}
}

func TestOnlyAComputedPolicyGetsOpaqueConstants(t *testing.T) {
	const policy = `{"Statement": {"Resource": "${x}"}}`
	if got := readOutside(policy, Outside{AllowsOpaque: true}); got != policy {
		t.Errorf("got %s", got)
	}
}

func TestRealRequestsNeedRealValues(t *testing.T) {
	if got := readOutside(strings.Replace(templateFile, "VALUES", "!Ref Endpoint", 1), Outside{}); !strings.Contains(got, "${Endpoint}") {
		t.Errorf("got %s", got)
	}
}

func TestValuesOfVar(t *testing.T) {
	for _, entry := range []string{"a", "=b", "file(a.yml)=b"} {
		if _, err := ParseValues([]string{entry}); err == nil {
			t.Errorf("%q is accepted", entry)
		}
	}
	values, _ := ParseValues([]string{"a=12345", "b=", "c="})
	if got, err := values.Fill([]byte("too long"), 1); string(got) != "too long" || err != nil {
		t.Errorf("a text without placeholders became %q, %v", got, err)
	}
	if _, err := values.Fill([]byte("${a}${a}"), 9); err == nil {
		t.Error("the result may exceed its limit")
	}
	if values.LookUp("b"); strings.Join(values.Unused(), "") != "${c}" {
		t.Errorf("got the unused values %q", values.Unused())
	}
}

func TestOwnLocationNeedsValuesWithoutOpaqueConstants(t *testing.T) {
	const module = `resource "aws_api_gateway_rest_api" "a" { policy = jsonencode({Statement = {
  Resource = "arn:aws:execute-api:${data.aws_region.own.name}:${data.aws_caller_identity.own.account_id}:*"}}) }`
	found, err := FindIn([]byte(module), Outside{})
	if got := found.Placeholders(); err != nil || len(got) != 2 {
		t.Errorf("got the placeholders %v, want the region and the account: %v", got, err)
	}
}
