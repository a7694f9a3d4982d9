package service

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These constants say how long responses are stored for clients that retry a call. A stored response is
// valid as long as its record exists, so only the deletion of records needs a clock. The leader deletes a
// record based on how long it has seen the record, which a jump of the wall clock does not affect. A new
// leader starts counting from zero, so a change of leader can only extend a record's life.

const (
	// answerLife is how long the response to a write is stored for an SDK's automatic retries, which all
	// carry the same invocation ID. SDKs stop retrying sooner.
	answerLife = 8 * time.Minute
	// tokenLife is how long the response for a client token is stored, by the wall clock.
	tokenLife = 24 * time.Hour
	// tokenGrace is an extra wait before an expired client token is deleted. The wall clock must show the
	// token as expired for this whole time.
	//
	// Expiry itself (tokenLife) has to use the wall clock. The leader's elapsed time restarts from zero
	// with each leader, so tokens would never expire in a cluster that restarts daily.
	tokenGrace = time.Hour
)

// These constants limit the responses that are stored for repeated calls. Beyond a limit, the oldest
// response is deleted early.
const (
	maxAnswers      = 50_000
	maxAnswerBytes  = 64 << 20
	maxClientTokens = 50_000
	clearedAtOnce   = 1000
	// clearedByWrite is how many outdated stored responses each write deletes. A write also stores its own
	// response for retries, so it must delete more than one for the total to shrink.
	clearedByWrite = 2
)

// answers tracks the responses that are stored for retried calls, oldest first. Only the leader's list
// matters, because the leader uses it to decide what to delete. ClearTokens rebuilds the list.
type answers struct {
	mu    sync.Mutex
	queue []keptAnswer
	bytes int

	clearing sync.Mutex
	// overdue records when each client token was first seen to be expired.
	overdue map[state.Key]time.Time
}

type keptAnswer struct {
	key   state.Key
	index uint64
	// seen is when this node first saw the record.
	seen  time.Time
	bytes int
}

// add appends the record of a committed response to the list. It ignores nil.
func (a *answers) add(r *statev1.Record, index uint64, now time.Time) {
	if r == nil {
		return
	}
	k := keptAnswer{key: state.KeyOf(r.GetKey()), index: index, seen: now, bytes: len(r.GetToken().GetResponse())}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queue = append(a.queue, k)
	a.bytes += k.bytes
}

// outdated removes up to clearedByWrite stored responses from the list, if they are too old or the list
// exceeds its limits. It returns their keys, so that the next write can delete the records.
func (a *answers) outdated(now time.Time) (keys []*statev1.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(keys) < clearedByWrite && len(a.queue) > 0 {
		first := a.queue[0]
		if now.Sub(first.seen) < answerLife && len(a.queue) < maxAnswers && a.bytes < maxAnswerBytes {
			break
		}
		a.queue, a.bytes = a.queue[1:], a.bytes-first.bytes
		keys = append(keys, first.key.Proto())
	}
	return keys
}

// list returns the tracked responses, oldest first. The caller must not modify the result.
func (a *answers) list() []keptAnswer {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.queue
}

func (a *answers) reset(queue []keptAnswer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queue, a.bytes = queue, 0
	for _, k := range queue {
		a.bytes += k.bytes
	}
}

// ClearTokens deletes the outdated responses for client tokens and invocations, and the oldest responses
// beyond the limits. The leader calls it periodically, so that responses also expire in an idle cluster.
func ClearTokens(ctx context.Context, cfg Config) error {
	cfg.answers.clearing.Lock()
	defer cfg.answers.clearing.Unlock()
	for keys := range slices.Chunk(cfg.answers.sift(cfg.Cluster.StaleView(), cfg.Now(), cfg.Sched.Now()), clearedAtOnce) {
		if _, err := Commit(ctx, cfg, func(*state.View) (*statev1.Txn, error) {
			return &statev1.Txn{Deletes: keys}, nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// sift rebuilds the list of stored responses from v. It returns the keys of the responses and client tokens
// that are due for deletion. Such a response stays in the list until its record is deleted.
//
// now is the wall clock's time. instant is the scheduler's time, which measures how long ago this node
// first saw a record.
func (a *answers) sift(v *state.View, now, instant time.Time) (expired []*statev1.Key) {
	seen := make(map[state.Key]time.Time)
	for _, k := range a.list() {
		seen[k.key] = k.seen
	}
	var (
		overdue = make(map[state.Key]time.Time)
		kept    []keptAnswer
		tokens  []*statev1.Record
	)
	for r := range v.All(statev1.Type_TYPE_TOKEN) {
		key, t := state.KeyOf(r.GetKey()), r.GetToken()
		switch {
		case t.GetExpiresAt() == 0:
		// A record without an expiry time reserves a name or an address, and never expires.
		case isAnswer(key):
			k := keptAnswer{key: key, index: r.GetModifyIndex(), seen: instant, bytes: len(t.GetResponse())}
			if first, ok := seen[key]; ok {
				k.seen = first
			}
			if instant.Sub(k.seen) >= answerLife {
				expired = append(expired, r.GetKey())
			}
			kept = append(kept, k)
		default:
			tokens = append(tokens, r)
			if now.Unix() < t.GetExpiresAt() {
				continue
			}
			since, ok := a.overdue[key]
			if !ok {
				since = instant
			}
			overdue[key] = since
			if instant.Sub(since) >= tokenGrace {
				expired = append(expired, r.GetKey())
			}
		}
	}
	if more := len(tokens) - maxClientTokens; more > 0 {
		slices.SortFunc(tokens, func(a, b *statev1.Record) int { return cmp.Compare(a.GetModifyIndex(), b.GetModifyIndex()) })
		for _, r := range tokens[:more] {
			expired = append(expired, r.GetKey())
		}
	}
	slices.SortFunc(kept, func(a, b keptAnswer) int { return cmp.Compare(a.index, b.index) })
	a.reset(kept)
	a.overdue = overdue
	return expired
}
