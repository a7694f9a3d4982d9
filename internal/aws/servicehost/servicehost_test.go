package servicehost

import (
	"testing"
)

func TestParse(t *testing.T) {
	for name, want := range map[string]Host{
		"sts.us-west-2.amazonaws.com":                        {Service: "sts", Region: "us-west-2"},
		"sts.us-gov-west-1.amazonaws.com":                    {Service: "sts", Region: "us-gov-west-1"},
		"sts.amazonaws.com":                                  {},
		"sts.us-west-2.example.com":                          {},
		"api.ecr.cn-north-1.amazonaws.com.cn":                {Service: "ecr.api", Region: "cn-north-1"},
		"kinesis.eu-west-1.amazonaws.com":                    {Service: "kinesis-streams", Region: "eu-west-1"},
		"123456789012.ddb.eu-west-1.amazonaws.com":           {Service: "dynamodb", Region: "eu-west-1"},
		"logs-us-east-1.s3-eu-west-1.amazonaws.com":          {Service: "s3", Region: "eu-west-1"},
		"logs-us-east-1.s3.amazonaws.com":                    {Service: "s3"},
		"abc.lambda-url.eu-west-1.on.aws":                    {Region: "eu-west-1"},
		"bucket.vpce-0a1-xy.s3.eu-west-1.vpce.amazonaws.com": {Endpoint: "vpce-0a1"},
	} {
		if got := Parse(name); got != want {
			t.Errorf("Parse(%q) = %+v, want %+v", name, got, want)
		}
	}
}
