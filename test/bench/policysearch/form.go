package main

import (
	"encoding/base64"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	apiARN   = "arn:aws:execute-api:us-east-1:111122223333:abcde12345/"
	iamARN   = "arn:aws:iam::111122223333:"
	browser  = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36"
	tenant   = "${aws:PrincipalTag/tenant}"
	agentKey = "aws:UserAgent"
	// ownKey is a different tag for each entry.
	ownKey = "aws:PrincipalTag/$word"
)

// shape is a form of value. Its pattern and value are templates for expand. For the same entry, the pattern matches
// the value.
type shape struct{ name, pattern, value string }

// form is one way in which a policy tests requests.
type form struct {
	shape
	// operator is a condition operator, or an element such as NotResource if key is empty.
	operator, key string
}

// signed reports whether the form is measured with signed requests. That includes the forms that Bind would decide
// in advance for anonymous requests.
func (f form) signed() bool {
	anonymous := []string{agentKey, "aws:Referer", "aws:VpcSourceIp", "aws:CurrentTime", "aws:EpochTime"}
	return strings.Contains(f.pattern, "${aws:") ||
		!slices.Contains(anonymous, f.key) && !strings.HasSuffix(f.operator, "Resource")
}

var words = strings.Fields(`orders billing search crawler payments inventory scanner reports users shipping catalog
	audit spider metrics invoices support fetch ledger pricing reviews monitor accounts partners exports media`)

// expand replaces the placeholders in a template with the values of entry i, and keeps policy variables.
func expand(template string, i int) string {
	word := words[i%len(words)] + "-" + words[(i+i/len(words))%len(words)]
	at := time.Date(2026, 3, 1, 6*i, 0, 0, 0, time.UTC)
	return os.Expand(template, func(name string) string {
		switch name {
		case "word":
			return word
		case "WORD":
			return strings.ToUpper(word)
		case "gaps":
			return word[:2] + "?" + word[3:len(word)-2] + "?" + word[len(word)-1:]
		case "short":
			return fmt.Sprintf("%c%c", 'a'+i%26, 'A'+i/26)
		case "base64":
			return base64.StdEncoding.EncodeToString([]byte(word))
		case "number":
			return fmt.Sprint(1000 + 7*i)
		case "network":
			return fmt.Sprintf("10.%d.%d", i%200, i/200)
		case "time":
			return at.Format(time.RFC3339)
		case "later":
			return at.Add(time.Hour).Format(time.RFC3339)
		case "epoch":
			return fmt.Sprint(at.Unix())
		}
		return "${" + name + "}"
	})
}

// stringShapes returns the forms of pattern for values that differ between head and tail. The first two contain no
// wildcards.
func stringShapes(head, tail string) []shape {
	value := head + "${word}" + tail
	return []shape{
		{"literal", value, value},
		{"variable", head + tenant + "/$word", head + "acme/$word"},
		{"prefix", head + "$word*", value},
		{"suffix", "*${word}" + tail, value},
		{"infix", "*$word*", value},
		{"stars", head[:2] + "*$word*" + tail[len(tail)-2:] + "*", value},
		{"question", "*$gaps*", value},
		{"short", "*$short*", head + "${short}" + tail},
		{"variable-stars", "*" + tenant + "*$word*", head + "acme/${word}" + tail},
	}
}

// window stands for DateGreaterThanEquals together with DateLessThan.
const window = "DateWindow"

// allForms lists every operator and element, with the keys and the forms of value that suit it.
func allForms() (forms []form) {
	add := func(operators, kind, key string, shapes ...shape) {
		for operator := range strings.FieldsSeq(operators) {
			variants := []string{operator}
			switch kind {
			case "list":
				variants = []string{"ForAnyValue:" + operator, "ForAllValues:" + operator}
			case "referer", "age", "source", "flag":
				variants = []string{operator + "IfExists"}
			}
			for _, variant := range variants {
				for _, s := range shapes {
					s.name = variant + "/" + kind + "/" + s.name
					forms = append(forms, form{s, variant, key})
				}
			}
		}
	}
	for _, k := range []struct{ kind, key, head, tail string }{
		{"agent", agentKey, browser + " ", "/2.1"},
		{"referer", "aws:Referer", "https://", ".example.com/app/index.html"},
		{"tag", "aws:PrincipalTag/team", "team-", "-eu"},
		{"keys", ownKey, "team-", "-eu"},
		{"list", "aws:PrincipalOrgPaths", "o-a1b2c3d4e5/r-ab12/ou-", "/ou-ab12-22222222/"},
	} {
		shapes := stringShapes(k.head, k.tail)
		add("StringLike StringNotLike", k.kind, k.key, shapes...)
		add("StringEquals StringNotEquals", k.kind, k.key, shapes[:2]...)
		add("StringEqualsIgnoreCase StringNotEqualsIgnoreCase", k.kind, k.key, shapes[1],
			shape{"literal", k.head + "$WORD", k.head + "$word"}, shape{"unicode", "ÉQUIPE-$WORD", "équipe-$word"})
	}
	add("StringEquals StringNotEquals", "endpoint", "aws:SourceVpce",
		shape{"literal", "vpce-0a1b2c3d4e5f6$number", "vpce-0a1b2c3d4e5f6$number"})
	add("StringLike", "address", "aws:VpcSourceIp", shape{"prefix", "$network.*", "$network.7"})
	for order := range strings.FieldsSeq("Equals NotEquals LessThan LessThanEquals GreaterThan GreaterThanEquals") {
		add("Numeric"+order, "age", "aws:MultiFactorAuthAge", shape{"integer", "$number", "$number"})
		add("Numeric"+order, "tag", "aws:PrincipalTag/level", shape{"decimal", "$number.5", "$number.50"})
		add("Numeric"+order, "epoch", "aws:EpochTime", shape{"integer", "$epoch", "$time"})
		add("Date"+order, "time", "aws:CurrentTime", shape{"iso", "$time", "$time"})
		add("Date"+order, "token", "aws:TokenIssueTime", shape{"epoch", "$epoch", "$time"})
	}
	add(window, "time", "aws:CurrentTime", shape{"iso", "$time", "$time"})
	add("Bool", "keys", ownKey, shape{"true", "true", "true"})
	add("Bool", "flag", "aws:MultiFactorAuthPresent", shape{"false", "false", "true"})
	add("Null", "keys", ownKey, shape{"false", "false", "yes"}, shape{"true", "true", "yes"})
	add("BinaryEquals", "tag", "aws:PrincipalTag/token", shape{"literal", "$base64", "$word"})
	networks := []shape{{"v4", "$network.0/24", "$network.7"}, {"v6", "2001:db8:$number::/48", "2001:db8:$number::7"}}
	add("IpAddress NotIpAddress", "address", "aws:VpcSourceIp", networks...)
	add("IpAddress NotIpAddress", "tag", "aws:PrincipalTag/address", networks...)

	const role = iamARN + "role/$word"
	const sso = "role/aws-reserved/sso.amazonaws.com/"
	arns := []shape{
		{"literal", role, role},
		{"prefix", role + "-*", role + "-reader"},
		{"any-account", "arn:aws:iam::*:role/$word", role},
		{"account", "arn:*:iam::11112222$number:*", "arn:aws:iam::11112222$number:role/reader"},
		{"sso", "arn:aws:iam::*:" + sso + "*/AWSReservedSSO_${word}_*",
			iamARN + sso + "eu-west-1/AWSReservedSSO_${word}_0123456789abcdef"},
		{"variable", "arn:aws:iam::${aws:PrincipalAccount}:role/$word*", role},
	}
	add("ArnLike ArnNotLike", "caller", "aws:PrincipalArn", arns...)
	add("ArnEquals ArnNotEquals", "source", "aws:SourceArn", arns...)
	add("Principal NotPrincipal", "element", "",
		shape{"user", iamARN + "user/$word", iamARN + "user/$word"},
		shape{"role", role, "arn:aws:sts::111122223333:assumed-role/$word/session"},
		shape{"account", "11112222$number", "arn:aws:iam::11112222$number:root"})
	add("Action NotAction", "element", "",
		shape{"literal", "ec2:Describe$word", "ec2:Describe$word"},
		shape{"prefix", "$word:Get*", "$word:GetObject"},
		shape{"infix", "ec2:*$word*", "ec2:Describe${word}Attribute"})

	const route = apiARN + "prod/GET/$word/12345/items"
	routes := stringShapes("prod/GET/", "/12345/items")
	for i := range routes {
		routes[i].pattern = apiARN + routes[i].pattern
		routes[i].value = apiARN + routes[i].value
	}
	add("Resource NotResource", "element", "", routes...)
	add("Resource NotResource", "element", "",
		shape{"any-stage", apiARN + "*/GET/$word/*", route},
		shape{"any-method", apiARN + "prod/*/$word/*/items", route},
		shape{"any-api", "arn:aws:execute-api:*:*:*/*/*/$word/*", route},
		shape{"tenant", apiARN + "*/*/$word/" + tenant + "/*", apiARN + "prod/GET/$word/acme/12345"})
	return forms
}
