package fault

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/aws/awsmodel"
)

func TestCallFaults(t *testing.T) {
	for text, wantErr := range map[string]string{
		"calls apigateway quotas":                            "",
		"calls all quotas":                                   "",
		"calls apigateway:CreateDeployment throttle first 2": "",
		"calls elbv2 throttle 5% first 2":                    "",
		"calls elasticloadbalancing status 503 30%":          "",
		"calls all slow 2s first 1":                          "",
		"calls dynamodb slow 2s 1s 10%":                      "",
		"calls api-gateway throttle":                         "did you mean apigateway?",
		"calls apigateway:create-deployment throttle":        "did you mean apigateway:CreateDeployment?",
		"calls ec2:DescribeVpc throttle":                     "did you mean ec2:DescribeVpcs?",
		"calls dynamodb:PutItem throttle":                    "name only the service",
		"calls ec2 quotas":                                   "only apigateway",
		"calls ec2 status 429":                               "the effect throttle",
		"calls throttle":                                     "the target is missing",
	} {
		f, err := Parse(text)
		if wantErr == "" && (err != nil || f.String() != text) || wantErr != "" && (err == nil || !strings.Contains(err.Error(), wantErr)) {
			t.Errorf("%s: got %q and the error %v, want the error %q", text, f, err, wantErr)
		}
	}
}

func TestCallsAreSelectedByEitherNameOfTheService(t *testing.T) {
	service := awsmodel.Signed("monitoring")[0]
	for target, want := range map[string]bool{
		"all": true, "monitoring": true, "cloudwatch:PutMetricData": true, "monitoring:ListMetrics": false, "ec2": false,
	} {
		if f, err := Parse("calls " + target + " throttle"); err != nil || f.SelectsCall(service, "PutMetricData") != want {
			t.Errorf("%s: got the error %v; want selected = %t", target, err, want)
		}
	}
}
