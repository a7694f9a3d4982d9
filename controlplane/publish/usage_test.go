package publish_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/dataplane/receive"
	"github.com/posternhq/postern/dataplane/usage"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	"github.com/posternhq/postern/test/poll"
)

// committed collects the reports of edges, as the state does.
type committed struct {
	mu    sync.Mutex
	calls map[string]int64 // by edge, run and sequence
	// losing is the number of commits whose responses are lost.
	losing int
}

func (c *committed) record(req *clusterv1.RecordUsageRequest) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range req.GetReports() {
		id := fmt.Sprint(r.GetEdge(), r.GetUsage().GetRun(), r.GetUsage().GetSequence())
		c.calls[id] = r.GetUsage().GetCalls()[0].GetCount()
	}
	if c.losing > 0 {
		c.losing--
		return errors.New("the answer is lost")
	}
	return nil
}

func (c *committed) sum() (n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, calls := range c.calls {
		n += calls
	}
	return n
}

// Edges learn how many edges there are. Their calls are recorded exactly once, even though a response is
// lost and their node stops.
func TestUsageOfEdges(t *testing.T) {
	l := newLab(t, 2)
	log := &committed{calls: map[string]int64{}, losing: 1}
	l.record = log.record
	meters := make([]*usage.Meter, 2)
	for i := range meters {
		meters[i] = &usage.Meter{}
		l.joined(fmt.Sprint("edge", i), func(c *receive.Config) { c.Usage = meters[i] })
	}
	l.commit(deployed("api", "d1", allow))
	client := usage.Client{Plan: "plan", Key: "key"}
	poll.Until(t, "both edges know that they are two", func() bool { return meters[0].Edges() == 2 && meters[1].Edges() == 2 })
	for _, m := range meters {
		for range 5 {
			m.Take(client, nil, nil, time.Now())
		}
	}
	poll.Until(t, "the calls are recorded", func() bool { return log.sum() == 10 })
	l.nodes[1].stop()
	for _, m := range meters {
		m.Take(client, nil, nil, time.Now())
	}
	poll.Until(t, "the calls are recorded by the other node", func() bool { return log.sum() == 12 })
}
