package leniency

import (
	"testing"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestOnlyARestrictiveEndpointPolicyIsADoubt(t *testing.T) {
	const all = `"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"`
	for policy, want := range map[string]int{
		"":                               0,
		`{"Statement": [{` + all + `}]}`: 0,
		`{"Statement": {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": ["*"], "Resource": "*"}}`:   0,
		`{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "*"}]}`: 1,
		`{"Statement": [{` + all + `, "Condition": {"Bool": {"aws:SecureTransport": "true"}}}]}`:            1,
		`{"Statement": [{` + all + `}, {"Effect": "Deny"}]}`:                                                1,
	} {
		r := &statev1.Record{Value: &statev1.Record_VpcEndpoint{VpcEndpoint: &statev1.VpcEndpoint{Policy: policy}}}
		if got := DoubtsOfProgramCall(r); len(got) != want {
			t.Errorf("got the doubts %v for the policy %s, want %d", got, policy, want)
		}
	}
}
