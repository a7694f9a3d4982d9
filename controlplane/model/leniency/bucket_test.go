package leniency

import (
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestPublicPolicyBehindABlock(t *testing.T) {
	const public = `{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "*"}}`
	for _, c := range []struct {
		policy, block string
		want          int
	}{
		{public, "<BlockPublicPolicy>true", 1},
		{public, "<RestrictPublicBuckets>true", 1},
		{public, "<BlockPublicAcls>true", 0},
		{"", "<BlockPublicPolicy>true", 0},
	} {
		bucket := &s3v1.Bucket{Settings: map[string]string{"BucketPolicy": c.policy, "BucketPublicAccessBlock": c.block}}
		store := state.New()
		store.Apply(1, []*statev1.Txn{{Puts: []*statev1.Record{state.NewRecord(state.Key{Type: statev1.Type_TYPE_BUCKET, ID: "b"}, bucket)}}})
		if got := publicBuckets(store.View(), scope{}); len(got) != c.want {
			t.Errorf("%s behind %s: got %v", c.policy, c.block, got)
		}
	}
}
