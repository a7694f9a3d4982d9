package placeholder

import (
	"regexp"
	"strings"
	"testing"
)

func TestAttribute(t *testing.T) {
	const name = Mark + "-[0-9a-f]{8}"
	for attributes, want := range map[string]string{
		"Arn TopicARN stream_arn":                           "arn:aws:postern:::" + name,
		"NetworkInterfaces.0.PrivateIpAddress ip_addresses": Address,
		"AccountId partner_account account_ids":             Account,
		"RoleArn partner_role_arn":                          "arn:aws:iam::" + Account + ":role/" + name,
		"CidrBlock cidr_blocks":                             CIDR,
		"Endpoint.Port port":                                "64999",
		"QueueUrl repository_uri":                           "https://" + name + ".invalid",
		"DNSName Endpoint.Address domain_name":              name + ".invalid",
		"Id Export ownership":                               name,
	} {
		for attribute := range strings.FieldsSeq(attributes) {
			if got := Attribute(attribute, "seed", ""); !regexp.MustCompile("^" + want + "$").MatchString(got) {
				t.Errorf("%s is %q, want %s", attribute, got, want)
			}
		}
	}
}

func TestIdentifiersInBothSpellings(t *testing.T) {
	for _, kind := range []string{"AWS::SQS::Queue", "aws_sqs_queue"} {
		id, arn := Resource{Type: kind, Region: "us-west-2", Account: "123456789012", Name: "orders"}.Identifiers()
		if id != "https://sqs.us-west-2.amazonaws.com/123456789012/orders" || arn != "arn:aws:sqs:us-west-2:123456789012:orders" {
			t.Errorf("%s has the ID %s and the ARN %s", kind, id, arn)
		}
	}
}
