package lab

import (
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/requestfeed"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestPathRecordTypesExist(t *testing.T) {
	known := map[string]bool{}
	for number := range statev1.Type_name {
		known[state.TypeName(statev1.Type(number))] = true
	}
	for _, name := range pathRecordTypes {
		if !known[name] {
			t.Errorf("pathRecordTypes contains %q, which is no record type", name)
		}
	}
}

func TestChangesPath(t *testing.T) {
	for _, test := range []struct {
		operation, agent, recordType string
		want                         bool
	}{
		{"ec2:RevokeSecurityGroupIngress", "aws-cli", "security-group", true},
		{"route53:ChangeResourceRecordSets", "aws-cli", "rrset", true},
		{"apigateway:CreateDeployment", "aws-cli", "deployment", false},
		{"ec2:CreateTags", "aws-cli", "vpc", false},
		{"ec2:CreateVpcEndpoint", requestfeed.LoadAgent + "1", "vpc-endpoint", false},
		{"postern:EnsureClient", "grpc-go", "network-interface", false},
	} {
		event := &adminv1.AuditEvent{Operation: test.operation, UserAgent: test.agent, Changes: []*adminv1.AuditChange{{Type: test.recordType}}}
		if got := changesPath(event); got != test.want {
			t.Errorf("changesPath of %s by %s = %v, want %v", test.operation, test.agent, got, test.want)
		}
	}
}
