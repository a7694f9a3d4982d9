package publish

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

const (
	// queryTimeout bounds how long a client may take to answer.
	queryTimeout = 2 * time.Second
	// maxPendingQueries is the maximum number of unanswered questions per stream. Further questions wait for their turn.
	maxPendingQueries = 16
	// maxAnswerBytes limits the size of one client's answer to a query, in bytes. The answer is forwarded in a
	// gRPC response, which must fit the caller's message size limit.
	maxAnswerBytes = 3 << 20
)

var (
	errNoAnswer    = errors.New("it did not answer in time")
	errStreamEnded = errors.New("its stream ended")
	errTooLarge    = errors.New("its answer is too large")
)

// QueryClients sends a query to all edges or all DNS servers (selected by domain) that are connected to this node.
// It returns one reply per client, with its answer or the reason why there is none. If an answer makes the
// others unnecessary (see IsConclusiveAnswer), QueryClients returns that answer alone, at once.
func (p *Publisher) QueryClients(ctx context.Context, domain syncv1.Domain, q *syncv1.Query) []*clusterv1.Reply {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	streams := p.clients.streamsByProcessID(domain)
	replies := make(chan *clusterv1.Reply, len(streams))
	for carrier, s := range streams {
		go func() {
			r := &clusterv1.Reply{Carrier: carrier}
			var err error
			if r.Answer, err = s.query(ctx, &syncv1.Query{Question: q.GetQuestion()}); err != nil {
				r.Unanswered = err.Error()
			}
			replies <- r
		}()
	}
	var all []*clusterv1.Reply
	for range streams {
		r := <-replies
		if IsConclusiveAnswer(r.GetAnswer()) {
			return []*clusterv1.Reply{r}
		}
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b *clusterv1.Reply) int { return cmp.Compare(a.GetCarrier(), b.GetCarrier()) })
	return all
}

// IsConclusiveAnswer reports whether an answer makes it unnecessary to wait for the other clients. That is true if
// the answer explains why a request was denied, because only the edge that handled the request can explain
// it.
func IsConclusiveAnswer(a *syncv1.Answer) bool { return a.GetDecision() != nil }

// streamsByProcessID returns the streams of the connected edges or DNS servers (selected by domain), keyed by process
// ID.
func (c *clientRegistry) streamsByProcessID(domain syncv1.Domain) map[string]*subscription {
	c.mu.Lock()
	defer c.mu.Unlock()
	streams := map[string]*subscription{}
	for key, ca := range c.carriers {
		if key.domain == domain && ca.stream != nil {
			streams[key.id] = ca.stream
		}
	}
	return streams
}

// pendingQueries holds the unanswered questions of a stream. It is guarded by the stream's mu.
type pendingQueries struct {
	lastID uint64
	// open holds a channel of capacity 1 for each unanswered question.
	open   map[uint64]chan<- *syncv1.Answer
	unsent []*syncv1.Query
}

// query sends a question on the stream and waits for the answer. It takes ownership of q.
func (s *subscription) query(ctx context.Context, q *syncv1.Query) (*syncv1.Answer, error) {
	select {
	case s.querySlots <- struct{}{}:
		defer func() { <-s.querySlots }()
	case <-s.rpc.Context().Done():
		return nil, errStreamEnded
	case <-ctx.Done():
		return nil, errNoAnswer
	}
	answer := make(chan *syncv1.Answer, 1)
	s.mu.Lock()
	if s.queries.open == nil {
		s.queries.open = map[uint64]chan<- *syncv1.Answer{}
	}
	s.queries.lastID++
	q.Id = s.queries.lastID
	s.queries.open[q.Id] = answer
	s.queries.unsent = append(s.queries.unsent, q)
	s.mu.Unlock()
	s.wakeSender()
	defer s.removeQuery(q)
	select {
	case a := <-answer:
		if proto.Size(a) > maxAnswerBytes {
			return nil, errTooLarge
		}
		return a, nil
	case <-s.rpc.Context().Done():
		return nil, errStreamEnded
	case <-ctx.Done():
		return nil, errNoAnswer
	}
}

// removeQuery removes a question, whether it was answered, sent or neither.
func (s *subscription) removeQuery(q *syncv1.Query) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.queries.open, q.Id)
	s.queries.unsent = slices.DeleteFunc(s.queries.unsent, func(other *syncv1.Query) bool { return other == q })
}

// sendPendingQueries sends the pending questions.
func (s *subscription) sendPendingQueries() error {
	s.mu.Lock()
	waiting := s.queries.unsent
	s.queries.unsent = nil
	s.mu.Unlock()
	for _, q := range waiting {
		if err := s.rpc.Send(&syncv1.SubscribeResponse{Message: &syncv1.SubscribeResponse_Query{Query: q}}); err != nil {
			return err
		}
	}
	return nil
}

// deliverAnswer delivers an answer to the waiting ask. It ignores answers that nobody waits for.
func (s *subscription) deliverAnswer(a *syncv1.Answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if answer := s.queries.open[a.GetId()]; answer != nil {
		delete(s.queries.open, a.GetId())
		answer <- a
	}
}
