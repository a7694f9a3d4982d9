package outcome

import (
	"testing"

	"github.com/posternhq/postern/internal/aws/stackreason"
	"github.com/posternhq/postern/internal/projectcheck"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestLeftOutResources(t *testing.T) {
	skipped := stackreason.Skipped("no")
	abandoned := stackreason.Abandoned("Warning: no")
	for _, c := range []struct {
		kind, reason, subject       string
		effect                      projectcheck.Effect
		allowsSkipping, isBystander bool
	}{
		{"AWS::SQS::Queue", skipped, "AWS::SQS::Queue", projectcheck.Unrelated, true, true},
		{"AWS::EC2::Volume", skipped, "AWS::EC2::Volume", projectcheck.Unrelated, false, true},
		{"AWS::EC2::VPNConnection", skipped, "AWS::EC2::VPNConnection", projectcheck.MayMatter, false, false},
		{"Custom::Rows", abandoned, "shop/It", projectcheck.MayMatter, true, false},
		{"AWS::EC2::Route", abandoned, "shop/It", projectcheck.Interrupts, true, false},
		{"AWS::Logs::LogGroup", abandoned, "shop/It", projectcheck.Unrelated, true, false},
	} {
		all := stacks{"id": {
			Stack:  &statev1.Stack{Stack: &cfnv1.Stack{StackName: new("shop")}},
			events: []*cfnv1.StackEvent{{LogicalResourceId: new("It"), ResourceType: &c.kind, ResourceStatusReason: &c.reason}},
		}}
		d := &Deployment{AllowsSkipping: c.allowsSkipping}
		got := append(all.ofAbandoning(), d.ofSkipping(all)...)
		if len(got) != 1 || got[0].Subject != c.subject || got[0].Effect != c.effect || got[0].IsBystander != c.isBystander {
			t.Errorf("got %+v, want %+v", got, c)
		}
	}
}
