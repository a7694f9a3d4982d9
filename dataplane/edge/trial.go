package edge

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/vpce"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const (
	// maxSeen is the capacity of each ring buffer of recent requests. A request takes about 1 KB.
	maxSeen = 32
	// maxKinds limits the number of ring buffers of recent requests, and thereby their total memory. Each
	// stage has up to two: one for allowed and one for refused requests.
	maxKinds = 512
)

// recent stores the latest requests to each stage, so that TryPolicy can replay them against another
// policy. The zero value is ready for use.
type recent struct {
	mu    sync.Mutex
	kinds map[kind]*ring
	// replaced is when a ring buffer was last evicted.
	replaced time.Time
}

// kind identifies a ring buffer of recent requests. Refused requests have their own buffer, so that allowed
// requests don't evict them.
type kind struct {
	api, stage string
	refused    bool
}

type ring struct {
	slots []seen
	next  int
}

// seen is a stored request, with the decision of each policy that was evaluated for it.
type seen struct {
	request  policy.Request
	arrival  vpce.Arrival
	policies policy.Combination
	// signed is true if the method requires a SigV4 signature. Otherwise the resource policy treats the
	// caller as anonymous.
	signed bool
	// endpoint is the policy of the VPC endpoint.
	endpoint *policy.Program
	// unasked is true if the resource policy explicitly denied the request, and the request would otherwise
	// have faced a check that can't be replayed. These checks are the method's authorization, a private
	// domain name's policy, and signature verification.
	unasked bool
}

// note stores a request whose policies were evaluated, so that TryPolicy can replay it. It stops allocating
// once the stage's ring buffer is full. If the lock is held, it drops the request rather than wait.
func (r *recent) note(q *request) {
	if !q.outcome.Allowed() && q.outcome.Source == policy.SourceNone || !r.mu.TryLock() {
		// Don't store a request that was refused by something other than a policy. Also don't wait if
		// another goroutine holds the lock.
		return
	}
	defer r.mu.Unlock()
	k := kind{q.api.ID, q.stage.Name, !q.outcome.Allowed()}
	of := r.kinds[k]
	if of == nil {
		if r.kinds == nil {
			r.kinds = map[kind]*ring{}
		}
		if len(r.kinds) >= maxKinds {
			if q.time.Sub(r.replaced) < time.Second {
				// Evict a ring buffer at most once a second. Otherwise, with more active stages than
				// buffers, every request could cause an eviction.
				return
			}
			for other := range r.kinds {
				delete(r.kinds, other)
				break
			}
			r.replaced = q.time
		}
		of = &ring{}
		r.kinds[k] = of
	}
	if len(of.slots) < maxSeen {
		of.slots = append(of.slots, seen{})
	}
	of.slots[of.next%maxSeen].set(q)
	of.next++
}

// set stores a request whose policies were evaluated.
func (s *seen) set(q *request) {
	// Copy the resource, because q's buffer is reused.
	resource := append(s.request.Resource[:0], q.policy.Resource...)
	s.request, s.policies = q.policy, q.policies
	s.request.Resource = resource
	s.arrival, s.signed = *q.arrival, q.method.Auth == policy.AuthIAM
	s.endpoint, s.unasked = nil, false
	if q.endpoint != nil {
		s.endpoint = q.endpoint.Policy
	}
	if q.policies.Resource.Effect == policy.ExplicitDeny {
		s.unasked = q.method.Auth != policy.AuthNone ||
			q.domain != nil && q.domain.Private ||
			s.endpoint != nil && len(q.head.Header["Authorization"]) > 0
	}
}

// keep discards the stored requests of the stages for which exists returns false.
func (r *recent) keep(exists func(api, stage string) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k := range r.kinds {
		if !exists(k.api, k.stage) {
			delete(r.kinds, k)
		}
	}
}

// of returns copies of a stage's stored requests, newest first.
func (r *recent) of(api, stage string) (all []seen) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, refused := range []bool{false, true} {
		if of := r.kinds[kind{api, stage, refused}]; of != nil {
			for _, s := range of.slots {
				s.request = *s.request.Clone()
				all = append(all, s)
			}
		}
	}
	slices.SortFunc(all, func(a, b seen) int { return b.request.Time.Compare(a.request.Time) })
	return all
}

// tried is a proposed resource policy, compiled for TryPolicy.
type tried struct{ program, named *policy.Program }

// try compiles a resource policy for a trial. A nil document means no policy.
func try(doc *policy.Document) (t tried, err error) {
	if doc == nil {
		return t, nil
	}
	if t.program, err = policy.Compile(doc); err != nil {
		return t, err
	}
	t.named, err = policy.CompileNamed(doc)
	return t, err
}

// judgement is the outcome that a request would have with a different resource policy.
type judgement struct {
	known, allowed bool
	// resource is the resource policy's decision, and named is true if that policy allows the caller by
	// naming it. If the overall outcome is unknown because later policies were never evaluated, TryPolicy
	// compares these two fields instead.
	resource policy.Verdict
	named    bool
}

// replay returns the request as a resource policy sees it.
func (s *seen) replay() *policy.Request {
	// Clone the stored request, because evaluating a policy writes to the request's scratch buffers.
	r := s.request.Clone()
	if !s.signed {
		forget(r)
	}
	return r
}

func (s *seen) judge(t tried) (j judgement) {
	r := s.replay()
	c := s.policies
	// cut is true if the original resource policy explicitly denied the request, so that the other policies
	// were never evaluated for it.
	cut := c.Resource.Effect == policy.ExplicitDeny
	c.Resource = t.program.Verdict(r)
	c.Named = c.SameAccount && t.named.Eval(r).Effect == policy.Allow
	j.resource, j.named = c.Resource, c.Named
	j.resource.Statement = 0
	if _, open := c.Gate(); open && cut {
		if s.unasked {
			return j
		}
		c.Endpoint = s.endpoint.Verdict(r)
	}
	j.known, j.allowed = true, c.Outcome().Allowed()
	return j
}

// TryPolicy compares a proposed resource policy with a stage's current policy, using the requests that the
// edge has stored. It returns an error if the policy does not compile.
func (e *Edge) TryPolicy(t *edgev1.PolicyTrial) (*edgev1.TrialResult, error) {
	var doc *policy.Document
	var err error
	if t.GetPolicy() != "" {
		if doc, err = policy.Parse([]byte(t.GetPolicy())); err != nil {
			return nil, err
		}
	}
	next, err := try(doc)
	if err != nil {
		return nil, err
	}
	out := &edgev1.TrialResult{}
	api := e.Table().API(t.GetApiId())
	if api == nil || api.Stage(t.GetStage()) == nil {
		return out, nil
	}
	var served *policy.Document
	if p := api.Stage(t.GetStage()).Policy; p != nil {
		served = p.Document()
	}
	live, err := try(served)
	if err != nil {
		return nil, err
	}
	for _, s := range e.recent.of(t.GetApiId(), t.GetStage()) {
		out.Requests++
		switch before, after := s.judge(live), s.judge(next); {
		case before == after, before.known && after.known && before.allowed == after.allowed:
		case !before.known || !after.known:
			out.Undecided++
			s.exemplify(&out.UndecidedExample)
		case after.allowed:
			out.NewlyAllowed++
			s.exemplify(&out.AllowedExample)
		default:
			out.NewlyRefused++
			s.exemplify(&out.RefusedExample)
		}
	}
	return out, nil
}

// exemplify stores the request in *example, unless an example was already chosen.
func (s *seen) exemplify(example **edgev1.Call) {
	if *example != nil {
		return
	}
	c := &edgev1.Call{
		TimeUnixNano: s.request.Time.UnixNano(),
		Endpoint:     s.arrival.Endpoint,
		Vpc:          s.arrival.VPC,
		Source:       s.arrival.Source.String(),
	}
	if p := s.request.Principal; p != nil {
		c.Principal = p.ARN
	}
	// Split the ARN, which has the form arn:aws:execute-api:region:account:api/stage/METHOD/path.
	if parts := bytes.SplitN(s.request.Resource, []byte("/"), 4); len(parts) == 4 {
		c.Method, c.Path = text(string(parts[2])), text("/"+string(parts[1])+"/"+string(parts[3]))
	}
	*example = c
}
