package relay

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/placeholder"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestAuthorizeWithoutAServer(t *testing.T) {
	const streams = "arn:aws:kinesis:us-east-1:111111111111:stream/"
	declared := func(id, kind, properties, arn string) *statev1.Record {
		key := state.Key{Type: statev1.Type_TYPE_STACK_RESOURCE, Account: account, Region: region, ID: "s/" + id}
		left := &statev1.StackResourceState{Properties: properties, Attributes: `{"Arn":"` + arn + `"}`}
		return state.NewRecord(key, &statev1.StackResource{Type: kind, State: left})
	}
	const granted = `{"Statement":{"Effect":"Allow","Action":"kinesis:PutRecord","Resource":"` + streams + `open"}}`
	v := viewOf(t,
		state.NewRecord(identity.NamedKey(statev1.Type_TYPE_ROLE, account, "api"), &statev1.Role{
			Name: "api", Path: "/", Id: "AROAAPI",
			TrustPolicy: `{"Statement":{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"Service":"` + servicePrincipal + `"}}}`,
			Permissions: &statev1.Permissions{Inline: []*statev1.InlinePolicy{{Name: "p", Document: granted}}},
		}),
		declared("Closed", "AWS::Kinesis::Stream", `{"Name":"closed"}`, streams+"closed"),
		declared("Unnamed", "AWS::Kinesis::Stream", `{}`, streams+"s-Unnamed"),
		declared("Shared", "AWS::Kinesis::Stream", `{"Name":"shared"}`, streams+"shared"),
		declared("Policy", "AWS::Kinesis::ResourcePolicy", `{"ResourceArn":"`+streams+`shared"}`, ""))
	r := New(Config{View: func() *state.View { return v }, Services: func() Services { return &fakeServices{} }})
	for _, c := range []struct {
		action, stream      string
		isDenied, isCertain bool
	}{
		{"PutRecord", "open", false, false},
		{"PutRecord", "", false, false},
		{"PutRecord", placeholder.Mark, false, false},
		{"", "closed", false, false},
		{"PutRecord", "closed", true, true},
		{"PutRecord", "shared", true, false},
		{"PutRecord", "s-Unnamed", true, false},
		{"PutRecord", "undeclared", true, false},
		{"PutRecords", "", true, false},
	} {
		refusal, err := r.Authorize(call("kinesis", "POST /?Action="+c.action, `{"StreamName":"`+c.stream+`"}`), true)
		if (refusal != nil) != c.isDenied || (err == nil) != c.isCertain {
			t.Errorf("%+v: Authorize = %v, %v", c, refusal, err)
		}
	}
	absent := call("kinesis", "POST /", "")
	absent.Credentials += "-of-the-account"
	if _, err := r.Authorize(absent, false); err == nil || strings.Contains(err.Error(), "trust policy") {
		t.Errorf("with a role that the cluster lacks, Authorize returned %v, want the error of a missing service", err)
	}
	r, _ = newRelay(t, "lambda")
	if _, err := r.Authorize(call("kinesis", "POST /", ""), false); err == nil || !strings.Contains(err.Error(), "trust policy") {
		t.Errorf("with a role that trusts another service, Authorize returned %v", err)
	}
}
