package cloudformation_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/state"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestLackingPropertyByMode(t *testing.T) {
	const (
		group     = "Resources: {It: {Type: AWS::Logs::LogGroup, Properties: {KmsKeyId: key}}}"
		parameter = "Resources: {It: {Type: AWS::SSM::Parameter, Properties: {Type: String, Value: a, Policies: '[{}]'}}}"
	)
	s := startInMemory(t)
	for name, c := range map[string]struct {
		settings                *statev1.Settings
		template, status, event string
	}{
		"tolerated": {&statev1.Settings{}, group, "CREATE_COMPLETE", "Without effect in Postern: KmsKeyId"},
		"strict":    {&statev1.Settings{Strict: true}, group, "ROLLBACK_COMPLETE", "does not implement kmsKeyId"},
		"refused":   {&statev1.Settings{}, parameter, "ROLLBACK_COMPLETE", "does not implement Policies"},
		"skipped":   {&statev1.Settings{Strict: true, SkipUnknown: true}, parameter, "CREATE_COMPLETE", "Without effect in Postern: Policies"},
	} {
		s.store.Put(t, state.NewRecord(state.SettingsKey(), c.settings))
		s.deploy(name, c.template, c.status)
		events, err := s.DescribeStackEvents(t.Context(), &cfnv1.DescribeStackEventsRequest{StackName: &name})
		s.must(nil, err)
		if got := events.String(); !strings.Contains(got, c.event) {
			t.Errorf("%s: the events say %q, want %q", name, got, c.event)
		}
	}
	s.store.Put(t, state.NewRecord(state.SettingsKey(), &statev1.Settings{SkipUnknown: true}))
	s.deploy("queue", "Resources: {Jobs: {Type: AWS::SQS::Queue}}", "CREATE_COMPLETE")
	gaps := fmt.Sprint(leniency.Gaps(s.store.StaleView(), "", leniency.GapSources{}))
	for _, want := range []string{"no effect: KmsKeyId", "no effect: Policies", "left out Jobs", "permissions to deploy the stack queue"} {
		if !strings.Contains(gaps, want) {
			t.Errorf("got the gaps %s, want one with %q", gaps, want)
		}
	}
}

func TestValuesInAnyCase(t *testing.T) {
	startInMemory(t).deploy("acl", `
Resources:
  Net: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.1.0.0/16}}
  List: {Type: AWS::EC2::NetworkAcl, Properties: {VpcId: !Ref Net}}
  Entry:
    Type: AWS::EC2::NetworkAclEntry
    Properties: {NetworkAclId: !Ref List, RuleNumber: 1, Protocol: -1, RuleAction: ALLOW, CidrBlock: 10.1.0.0/16}
`, "CREATE_COMPLETE")
}
