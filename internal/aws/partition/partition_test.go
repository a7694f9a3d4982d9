package partition

import (
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

// The policy engine has its own list, which must agree with this package.
func TestPolicyAgrees(t *testing.T) {
	for _, r := range regions {
		if got := policy.PartitionOf(r.prefix + "east-1"); got != r.ID {
			t.Errorf("%seast-1: %s, want %s", r.prefix, got, r.ID)
		}
	}
	if got := policy.PartitionOf("us-west-2"); got != standard.ID {
		t.Errorf("us-west-2: %s", got)
	}
}

func TestNames(t *testing.T) {
	for _, c := range []struct{ region, arn, domain, endpoint, service string }{
		{"us-west-2", "arn:aws:ec2:us-west-2:123456789012:vpc/vpc-1", "execute-api.us-west-2.amazonaws.com", "execute-api.us-west-2.vpce.amazonaws.com", "com.amazonaws.us-west-2.execute-api"},
		{"cn-north-1", "arn:aws-cn:ec2:cn-north-1:123456789012:vpc/vpc-1", "execute-api.cn-north-1.amazonaws.com.cn", "execute-api.cn-north-1.vpce.amazonaws.com.cn", "cn.com.amazonaws.cn-north-1.execute-api"},
		{"us-gov-west-1", "arn:aws-us-gov:ec2:us-gov-west-1:123456789012:vpc/vpc-1", "execute-api.us-gov-west-1.amazonaws.com", "execute-api.us-gov-west-1.vpce.amazonaws.com", "com.amazonaws.us-gov-west-1.execute-api"},
		{"eusc-de-east-1", "arn:aws-eusc:ec2:eusc-de-east-1:123456789012:vpc/vpc-1", "execute-api.eusc-de-east-1.amazonaws.eu", "execute-api.eusc-de-east-1.vpce.amazonaws.eu", "eu.amazonaws.eusc-de-east-1.execute-api"},
	} {
		if got := ARN("ec2", c.region, "123456789012", "vpc/vpc-1"); got != c.arn {
			t.Errorf("ARN %s, want %s", got, c.arn)
		}
		if got := APIDomain(c.region); got != c.domain {
			t.Errorf("domain %s, want %s", got, c.domain)
		}
		if got := EndpointDomain(c.region); got != c.endpoint {
			t.Errorf("domain of endpoints %s, want %s", got, c.endpoint)
		}
		if got := EndpointService(c.region, "execute-api"); got != c.service {
			t.Errorf("service %s, want %s", got, c.service)
		}
		p := Of(c.region)
		const role = "arn:aws:iam::123456789012:role/r"
		if local := p.Local(role); local != "arn:"+p.ID+":iam::123456789012:role/r" || p.Global(local) != role {
			t.Errorf("%s: %s and back %s", c.region, local, p.Global(local))
		}
	}
	if got := Of("us-gov-west-1").Global("arn:aws:iam::123456789012:role/r"); got != "arn:aws:iam::123456789012:role/r" {
		t.Errorf("an ARN of another partition becomes %s", got)
	}
}
