package application

import (
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestTracedProgramDoesNotHideAnUntracedOne(t *testing.T) {
	a := &Application{session: &session{}}
	a.dependencies.add(Dependency{Kind: serverNoun, Name: "orders"})
	awsCall := func(client string) *adminv1.Flow {
		return &adminv1.Flow{Kind: adminv1.FlowKind_FLOW_KIND_AWS_CALL, Client: client, Name: "ssm", Region: "us-west-2"}
	}
	a.calls.callsOf(awsCall("i-1"))
	a.calls.callsOf(&adminv1.Flow{Kind: adminv1.FlowKind_FLOW_KIND_CONNECTION, Client: "i-1", Name: "ssm.us-west-2.amazonaws.com", Port: 443})
	if got := a.untracedAWSCalls(); len(got) != 0 {
		t.Errorf("with a traced call, got the untraced calls %v, want none", got)
	}
	a.calls.callsOf(flowToSSM("arn:aws:lambda:us-west-2:123456789012:function:f", ""))
	a.calls.callsOf(awsCall(""))
	if got := a.untracedAWSCalls(); len(got) != 1 {
		t.Errorf("with an anonymous call too, got the untraced calls %v, want one", got)
	}
}
