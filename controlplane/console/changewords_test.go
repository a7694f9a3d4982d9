package console

import (
	"strings"
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestDescribeChange(t *testing.T) {
	names := func() map[string]string {
		return map[string]string{"a1": "pets", "a2": "\u202eשלום", "vpce-1": "shop-vpce", "vpc-1": "shop"}
	}
	const host = "a1-vpce-1.execute-api.us-west-2.amazonaws.com."
	n := newNarrator(directory{names, names, names}, []*adminv1.DnsChangeStatus{
		{Id: "C1", Names: []string{host}},
		{Id: "C2", Names: []string{host}, Removed: []string{host}},
		{Id: "C3", Names: []string{"pets.example.", "pets.example."}},
	})
	for _, test := range []struct{ operation, records, want string }{
		{"apigateway:UpdateRestApi", "rest-api=a1 vpc-endpoint=vpce-1 dns-change=C1", "Associated endpoint shop-vpce with API pets"},
		{"apigateway:UpdateRestApi", "rest-api=a1 dns-change=C2", "Disassociated endpoint shop-vpce from API pets"},
		{"apigateway:UpdateRestApi", "rest-api=a1 vpc-endpoint=vpce-2 dns-change=C2", "Replaced endpoint shop-vpce with endpoint vpce-2 in API pets"},
		{"apigateway:UpdateRestApi", "rest-api=a1", "Updated API pets"},
		{"apigateway:CreateDeployment", "deployment=a1/d1 stage=a1/prod dns-change=C1", "Deployed pets to prod"},
		{"apigateway:CreateDeployment", "deployment=a1/d1", "Created deployment in API pets"},
		{"apigateway:DeleteStage", "stage=a1/prod", "Deleted stage prod of API pets"},
		{"apigateway:PutMethod", "resource=a1/r1", "Set method in API pets"},
		{"apigateway:DeleteRestApi", "rest-api=gone", "Deleted API gone"},
		{"apigateway:CreateRestApi", "rest-api=a2", "Created API \u2068שלום\u2069"},
		{"ec2:CreateVpcEndpoint", "network-interface=eni-1 vpc=vpc-1 vpc-endpoint=vpce-1", "Created VPC endpoint shop-vpce"},
		{"ec2:DeleteVpcEndpoints", "vpc-endpoint=vpce-1", "Deleted VPC endpoint shop-vpce"},
		{"ec2:ModifyVpcAttribute", "vpc=vpc-1", "Modified VPC attribute (shop)"},
		{"route53:CreateHostedZone", "hosted-zone=Z1 dns-change=C3", "Created hosted zone pets.example"},
		{"ec2:CreateSubnet", "vpc=vpc-1 subnet=vpc-1/subnet-1", "Created subnet subnet-1"},
		{"ec2:DescribeSubnets", "vpc=vpc-1+ subnet=vpc-1/subnet-1+", "Created the default VPC"},
		{"postern:AdvanceDns", "settings=settings", "Advanced the DNS clock"},
		{"", "vpc=vpc-1", "Updated VPC shop"},
		{"", "", "Updated the cluster's own records"},
	} {
		e := &adminv1.AuditEvent{Operation: test.operation}
		for record := range strings.FieldsSeq(test.records) {
			recordType, id, _ := strings.Cut(record, "=")
			// A plus sign marks a record that the event created.
			id, created := strings.CutSuffix(id, "+")
			change := &adminv1.AuditChange{Type: recordType, Id: id, After: "02"}
			if !created {
				change.Before = "01"
			}
			e.Changes = append(e.Changes, change)
		}
		if got := n.describe(e); got != test.want {
			t.Errorf("%s of %s: got %q, want %q", test.operation, test.records, got, test.want)
		}
	}
}
