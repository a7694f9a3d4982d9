package publish

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

const (
	// minUsageCommitInterval and usageCommitDelayPerCounter limit how often this node commits the request counts of API keys. The
	// minimum interval between two writes is minUsageCommitInterval, plus usageCommitDelayPerCounter for each counter
	// in the previous write. The log therefore grows by at most a thousand counters per second, and with more keys in
	// use each is written less often.
	minUsageCommitInterval     = 20 * time.Millisecond
	usageCommitDelayPerCounter = time.Millisecond
	// usageCommitRetryDelay is the pause after a write that failed.
	usageCommitRetryDelay = time.Second
	// maxCountersPerCommit limits the number of API key counters in one write. Reports that would exceed it wait for
	// the next write.
	maxCountersPerCommit = 2000
)

// usageQueue holds the usage reports from edges that this node has not committed yet. An edge has one report
// in flight at a time, and repeats it on its next stream if the current stream ends.
type usageQueue struct {
	// wake signals that reports are waiting. It has capacity 1.
	wake chan struct{}

	mu      sync.Mutex
	waiting map[*subscription]*edgev1.Usage
}

func (r *usageQueue) add(s *subscription, u *edgev1.Usage) {
	r.mu.Lock()
	if r.waiting == nil {
		r.waiting = map[*subscription]*edgev1.Usage{}
	}
	r.waiting[s] = u
	r.mu.Unlock()
	sched.Signal(r.wake)
}

func (r *usageQueue) removeStream(s *subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.waiting, s)
}

// nextBatch returns the next batch of API key usage reports to commit, in the order in which their streams were
// opened. It also returns those streams, and the number of API key counters in the batch.
func (r *usageQueue) nextBatch() (from []*subscription, reports []*clusterv1.EdgeUsage, clients int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range slices.SortedFunc(maps.Keys(r.waiting), compareStreamOrder) {
		u := r.waiting[s]
		if clients > 0 && clients+len(u.GetCalls()) > maxCountersPerCommit {
			break
		}
		clients += len(u.GetCalls())
		from, reports = append(from, s), append(reports, &clusterv1.EdgeUsage{Edge: s.carrier.key.id, Usage: u})
	}
	return from, reports, clients
}

// markCommitted forgets a report that is committed.
func (r *usageQueue) markCommitted(s *subscription, u *edgev1.Usage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting[s] == u {
		delete(r.waiting, s)
	}
}

// runUsageCommitLoop commits the usage reports of edges until ctx ends.
func (p *Publisher) runUsageCommitLoop(ctx context.Context) {
	on := p.cfg.Sched
	for on.Wait(ctx, sched.Forever, p.usage.wake) != sched.Ended {
		for {
			from, reports, clients := p.usage.nextBatch()
			if len(from) == 0 {
				break
			}
			pause := minUsageCommitInterval + time.Duration(clients)*usageCommitDelayPerCounter
			attempt, cancel := sched.WithTimeout(ctx, on, p.cfg.Timing.Duration(liveness.Read), nil)
			err := p.cfg.Record(attempt, &clusterv1.RecordUsageRequest{Reports: reports})
			cancel()
			if err != nil {
				p.cfg.Logger.Debug("can't record the usage of API keys; retrying", "error", err)
				pause = usageCommitRetryDelay
			}
			for i, s := range from {
				if u := reports[i].GetUsage(); err == nil {
					p.usage.markCommitted(s, u)
					s.recorded.Store(&syncv1.Recorded{Run: u.GetRun(), Sequence: u.GetSequence()})
					s.wakeSender()
				}
			}
			if on.Wait(ctx, pause) == sched.Ended {
				return
			}
		}
	}
}

// maybeSendUsageAck tells the edge that its report is committed.
func (s *subscription) maybeSendUsageAck() error {
	m := s.recorded.Swap(nil)
	if m == nil {
		return nil
	}
	return s.rpc.Send(&syncv1.SubscribeResponse{Message: &syncv1.SubscribeResponse_Recorded{Recorded: m}})
}
