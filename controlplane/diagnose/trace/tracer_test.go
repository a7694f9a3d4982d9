package trace

import (
	"slices"
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func TestBatchAsksOnce(t *testing.T) {
	l := newLab(t)
	vpc := l.VPCWithDNS("10.1.0.0/16")
	l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
	l.registerEdge("edge1", "")
	questions := 0
	batch, silent, err := l.asked(func(syncv1.Domain, *syncv1.Query) *ask.Asked {
		questions++
		return &ask.Asked{}
	}).Batch(t.Context())
	if err != nil || !slices.Equal(silent, []string{"edge1"}) {
		t.Fatalf("got the silent edges %q and the error %v, want edge1", silent, err)
	}
	questions = 0
	for range 3 {
		ok(batch.Explain(t.Context(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: "10.1.0.4"}))
	}
	if questions != 1 {
		t.Errorf("three equal traces asked %d questions, want 1", questions)
	}
}
