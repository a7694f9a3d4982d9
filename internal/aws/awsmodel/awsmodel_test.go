package awsmodel

import (
	"net/http/httptest"
	"testing"
)

func TestMatch(t *testing.T) {
	for _, c := range []struct{ service, method, target, header, want string }{
		{"apigateway", "GET", "/restapis/a1/authorizers", "", "GetAuthorizers"},
		{"apigateway", "POST", "/restapis", "", "CreateRestApi"},
		{"apigateway", "POST", "/restapis?mode=import&failonwarnings=true", "", "ImportRestApi"},
		{"apigateway", "GET", "/nothing", "", ""},
		{"apigatewayv2", "POST", "/v2/apis", "", "CreateApi"},
		{"route53", "GET", "/2013-04-01/healthcheck", "", "ListHealthChecks"},
		{"s3", "GET", "/", "", "ListBuckets"},
		{"s3", "GET", "/bucket?list-type=2&prefix=a", "", "ListObjectsV2"},
		{"s3", "GET", "/bucket?policy", "", "GetBucketPolicy"},
		{"s3", "GET", "/bucket/a/b.txt", "", "GetObject"},
		{"s3", "PUT", "/bucket/a/b.txt", "", "PutObject"},
		{"s3", "PUT", "/bucket/a/b.txt", "X-Amz-Copy-Source", "CopyObject"},
		{"s3", "PUT", "/bucket/a?partNumber=1&uploadId=x", "", "UploadPart"},
		{"lambda", "POST", "/2015-03-31/functions/f/invocations", "", "Invoke"},
	} {
		r := httptest.NewRequest(c.method, c.target, nil)
		if c.header != "" {
			r.Header.Set(c.header, "x")
		}
		if got := ByID(c.service).Match(r); got != c.want {
			t.Errorf("%s %s: %q, want %q", c.method, c.target, got, c.want)
		}
	}
}

func TestServices(t *testing.T) {
	if n := len(services()); n < 400 {
		t.Errorf("%d services", n)
	}
	for _, name := range []string{"DescribeSecurityGroupVpcAssociations", "RunInstances"} {
		if !ByID("ec2").Has(name) {
			t.Errorf("EC2 lacks %s", name)
		}
	}
	if ByID("ec2").Has("DescribeNothing") {
		t.Error("EC2 has DescribeNothing")
	}
	if got := Signed("apigateway"); len(got) != 2 || got[0].ID != "apigateway" {
		t.Errorf("services signed as apigateway: %v", got)
	}
	for _, name := range []string{"rds", "ses", "sdb", "cloudsearch"} {
		if got := Signed(name); got[0].ID != name {
			t.Errorf("signed as %s: first %s", name, got[0].ID)
		}
	}
	for name, want := range map[string]string{"s3": "s3", "ecr.dkr": "ecr", "kinesis-streams": "kinesis", "monitoring": "cloudwatch", "logs": "logs", "ec2messages": "ssm", "elasticfilesystem-fips": "efs"} {
		if s := Endpoint(name); s == nil || s.ID != want {
			t.Errorf("endpoint %s: %v, want %s", name, s, want)
		}
	}
	if s := Endpoint("nothing"); s != nil {
		t.Errorf("endpoint nothing: %s", s.ID)
	}
}
