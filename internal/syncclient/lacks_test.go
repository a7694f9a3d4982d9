package syncclient

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/delivery"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// A resource that a place has installed but cannot activate on this machine counts as rejected until it is
// active. No new version is needed for that.
func TestLacks(t *testing.T) {
	o := newOrigin()
	o.change(map[string]string{"vpce/1": "1"})
	full := o.full()
	told := make(chan *syncv1.SubscribeRequest, 1000)
	server := serve(t, func(_ *syncv1.Hello, s syncv1.EdgeSync_SubscribeServer) error {
		_ = s.Send(snapshotOf(full))
		for {
			req, err := s.Recv()
			if err != nil {
				return err
			}
			if req.GetNack() != nil || len(req.GetAck().GetVersions()) > 0 {
				told <- req
			}
		}
	})
	var bound atomic.Bool
	follow(t, func(c *Config) {
		c.Heartbeat = 10 * time.Millisecond
		c.Lacks = func() []delivery.Rejection {
			if bound.Load() {
				return nil
			}
			return []delivery.Rejection{{Resource: "vpce/1", Reason: "in use", Since: 1}}
		}
	}, server)
	if r := (<-told).GetNack().GetRejections(); len(r) != 1 || r[0].GetResource() != "vpce/1" || r[0].GetReason() != "in use" || r[0].GetSince() != 1 {
		t.Errorf("rejections %v", r)
	}
	bound.Store(true)
	if v := (<-told).GetAck().GetVersions(); len(v) != 1 || v[0].GetIndex() != 1 {
		t.Errorf("acknowledged %v", v)
	}
}
