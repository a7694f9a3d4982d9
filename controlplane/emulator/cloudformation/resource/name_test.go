package resource

import (
	"regexp"
	"strings"
	"testing"
)

func TestGeneratedNamesAreValid(t *testing.T) {
	for _, c := range []struct{ kind, stack, want string }{
		{"AWS::Lambda::LayerVersion", strings.Repeat("a", 128), `^[\w-]{64}$`},
		{"AWS::ElasticLoadBalancingV2::LoadBalancer", "internal-api", `^internalapi-It-\w+$`},
		{"AWS::EC2::SecurityGroup", "sg", `^sgIt-\w+$`},
		{"AWS::ECR::Repository", "Shop--", `^shop-it-[a-z0-9]+$`},
	} {
		s := &Step{operation: Operation{StackName: c.stack}, kind: c.kind, id: "It", row: rowOf(c.kind)}
		if got := s.ownName(); !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("the name of %s is %s, want %s", c.kind, got, c.want)
		}
	}
}
