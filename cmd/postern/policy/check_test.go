package policy

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckAppliesTheSizeLimitOfThePolicysPlace(t *testing.T) {
	const (
		inline  = `{"RoleName": "shop", "PolicyName": "own", "PolicyDocument": %s}`
		managed = `{"PolicyVersion": {"Document": %s}}`
	)
	for _, tt := range []struct {
		output          string
		size, wantLimit int
		wantOK          bool
	}{
		{inline, 8000, 10240, true},
		{inline, 11000, 10240, false},
		{managed, 8000, 6144, false},
	} {
		document := `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:GetObject", ` +
			`"Resource": "arn:aws:s3:::shop/` + strings.Repeat("a", tt.size) + `"}]}`
		got := (&checkCmd{Kind: "auto"}).check(&inputs{}, "policy.json", fmt.Appendf(nil, tt.output, document))
		if got.OK != tt.wantOK || got.Limit != tt.wantLimit {
			t.Errorf("%d characters in %s: got %+v, want OK %v and the limit %d", tt.size, tt.output, got, tt.wantOK, tt.wantLimit)
		}
		for _, f := range got.Findings {
			if want := fmt.Sprint("limit of ", tt.wantLimit); !strings.HasSuffix(f.Message, want) {
				t.Errorf("got %q, want a message about the %s", f.Message, want)
			}
		}
	}
}

func TestCheckKnowsTheServiceOfAnEndpoint(t *testing.T) {
	const output = `{"VpcEndpoints": [{"ServiceName": "com.amazonaws.us-east-1.%s", "PolicyDocument": {"Version": "2012-10-17",
		"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::orders/*"}}}]}`
	for service, isRight := range map[string]bool{"s3": true, "execute-api": false} {
		got := (&checkCmd{Kind: "auto"}).check(&inputs{}, "endpoint.json", fmt.Appendf(nil, output, service))
		if got.OK != isRight || (len(got.Findings) == 0) != isRight {
			t.Errorf("a policy for buckets on an endpoint of %s: got %+v", service, got)
		}
	}
}
