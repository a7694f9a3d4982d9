package publish

import (
	"testing"

	"github.com/posternhq/postern/internal/sched"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// A place that refused a whole snapshot reopens its stream to get another snapshot. The other resources
// that it lacks stay on record until it reports otherwise.
func TestRefusalEndsWithItsStream(t *testing.T) {
	for _, c := range []struct {
		resource string
		want     int
	}{{"", 0}, {"vpc/vpc-8", 1}} {
		places := newClientRegistry(sched.Or(nil))
		hello := &syncv1.Hello{Rewinds: true, Carrier: "e1", Places: []*syncv1.PlaceInfo{{Id: "e1", Instance: "i"}}}
		rejections := func() int {
			reports, _ := places.collectReports(true)
			return len(reports[0].GetRejections())
		}
		first := &subscription{feed: &feed{}}
		places.attachStream(first, hello)
		places.handleNack(first, &syncv1.Nack{Place: "e1", Rejections: []*syncv1.Rejection{{Resource: c.resource, Reason: "broken"}}}, 0)
		places.detachStream(first)
		if n := rejections(); n != 1 {
			t.Errorf("%q: %d rejections after the stream, want 1", c.resource, n)
		}
		places.attachStream(&subscription{feed: &feed{}}, hello)
		if n := rejections(); n != c.want {
			t.Errorf("%q: %d rejections on the next stream, want %d", c.resource, n, c.want)
		}
	}
}
