package syncclient

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/sched"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

const (
	// maxQueries is how many queries from the control plane, such as requests for logs, may wait for an
	// answer on one stream. Further queries are dropped.
	maxQueries = 16
	// maxAnswer bounds one answer.
	maxAnswer = 3 << 20
)

// ask queues a query from the control plane, to be answered by another goroutine. It never blocks, since
// snapshots arrive on the same stream.
func (s *stream) ask(q *syncv1.Query) {
	s.mu.Lock()
	room := len(s.queries) < maxQueries
	if room {
		s.queries = append(s.queries, q)
	}
	s.mu.Unlock()
	sched.Signal(s.asked)
	if !room {
		s.c.cfg.Logger.Debug("too many pending questions; one dropped", "query", q.GetId())
	}
}

// answer responds to the control plane's queued queries, one at a time, until ctx ends. It runs in its own
// goroutine because computing an answer may take a while.
func (s *stream) answer(ctx context.Context) {
	for s.c.cfg.Sched.Wait(ctx, sched.Forever, s.asked) != sched.Ended {
		for q := s.question(); q != nil && ctx.Err() == nil; q = s.question() {
			a := s.c.reply(q)
			if a == nil {
				continue
			}
			if n := proto.Size(a); n > maxAnswer {
				s.c.cfg.Logger.Warn("answer is too large to send", "query", q.GetId(), "bytes", n)
				continue
			}
			a.Id = q.GetId()
			if q.GetProbe() != nil || q.GetName() != nil {
				a.Faults = s.c.cfg.Faults.Texts()
			}
			s.mu.Lock()
			s.answers = append(s.answers, a)
			s.mu.Unlock()
			s.poke()
		}
	}
}

func (c *Client) reply(q *syncv1.Query) *syncv1.Answer {
	switch {
	case q.GetCertificates() != nil && c.cfg.Certificates != nil:
		return &syncv1.Answer{Message: &syncv1.Answer_Certificates{Certificates: &syncv1.Certificates{Certificates: c.cfg.Certificates()}}}
	case c.cfg.Answer != nil:
		return c.cfg.Answer(q)
	}
	return nil
}

// question takes the next question, nil if there is none.
func (s *stream) question() *syncv1.Query {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queries) == 0 {
		return nil
	}
	q := s.queries[0]
	s.queries = s.queries[1:]
	return q
}
