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
	// ResponseTTL is how long the response to a write is stored for an SDK's automatic retries, which all
	// carry the same invocation ID. SDKs stop retrying sooner.
	ResponseTTL = 8 * time.Minute
	// clientTokenTTL is how long the response for a client token is stored, by the wall clock.
	clientTokenTTL = 24 * time.Hour
	// clientTokenGracePeriod is an extra wait before an expired client token is deleted. The wall clock must show the
	// token as expired for this whole time.
	//
	// Expiry itself (clientTokenTTL) has to use the wall clock. The leader's elapsed time restarts from zero
	// with each leader, so tokens would never expire in a cluster that restarts daily.
	clientTokenGracePeriod = time.Hour
)

// These constants limit the responses that are stored for repeated calls. Beyond a limit, the oldest
// response is deleted early.
const (
	maxStoredResponses     = 50_000
	maxStoredResponseBytes = 64 << 20
	maxClientTokens        = 50_000
	deleteBatchSize        = 1000
	// evictionsPerWrite is how many outdated stored responses each write deletes. A write also stores its own
	// response for retries, so it must delete more than one for the total to shrink.
	evictionsPerWrite = 2
)

// responseTracker tracks the responses that are stored for retried calls, oldest first. Only the leader's list
// matters, because the leader uses it to decide what to delete. DeleteExpiredResponses rebuilds the list.
type responseTracker struct {
	mu    sync.Mutex
	queue []storedResponse
	bytes int

	clearMu sync.Mutex
	// expiredSince records when each client token was first seen to be expired.
	expiredSince map[state.Key]time.Time
}

type storedResponse struct {
	key   state.Key
	index uint64
	// firstSeen is when this node first saw the record.
	firstSeen time.Time
	bytes     int
}

// add appends the record of a committed response to the list. It ignores nil.
func (a *responseTracker) add(r *statev1.Record, index uint64, now time.Time) {
	if r == nil {
		return
	}
	k := storedResponse{key: state.KeyOf(r.GetKey()), index: index, firstSeen: now, bytes: len(r.GetToken().GetResponse())}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queue = append(a.queue, k)
	a.bytes += k.bytes
}

// popOutdated removes up to evictionsPerWrite stored responses from the list, if they are too old or the list
// exceeds its limits. It returns their keys, so that the next write can delete the records.
func (a *responseTracker) popOutdated(now time.Time) (keys []*statev1.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(keys) < evictionsPerWrite && len(a.queue) > 0 {
		first := a.queue[0]
		if now.Sub(first.firstSeen) < ResponseTTL && len(a.queue) < maxStoredResponses && a.bytes < maxStoredResponseBytes {
			break
		}
		a.queue, a.bytes = a.queue[1:], a.bytes-first.bytes
		keys = append(keys, first.key.Proto())
	}
	return keys
}

// list returns the tracked responses, oldest first. The caller must not modify the result.
func (a *responseTracker) list() []storedResponse {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.queue
}

func (a *responseTracker) reset(queue []storedResponse) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queue, a.bytes = queue, 0
	for _, k := range queue {
		a.bytes += k.bytes
	}
}

// DeleteExpiredResponses deletes the outdated responses for client tokens and invocations, and the oldest responses
// beyond the limits. The leader calls it periodically, so that responses also expire in an idle cluster.
func DeleteExpiredResponses(ctx context.Context, cfg Config) error {
	cfg.responses.clearMu.Lock()
	defer cfg.responses.clearMu.Unlock()
	expired := cfg.responses.rebuildAndListExpired(cfg.Cluster.StaleView(), cfg.Now(), cfg.Sched.Now())
	for keys := range slices.Chunk(expired, deleteBatchSize) {
		if _, err := Commit(ctx, cfg, func(*state.View) (*statev1.Txn, error) {
			return &statev1.Txn{Deletes: keys}, nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// rebuildAndListExpired rebuilds the list of stored responses from v. It returns the keys of the responses and client tokens
// that are due for deletion. Such a response stays in the list until its record is deleted.
//
// now is the wall clock's time. instant is the scheduler's time, which measures how long ago this node
// first saw a record.
func (a *responseTracker) rebuildAndListExpired(v *state.View, now, instant time.Time) (expired []*statev1.Key) {
	seen := make(map[state.Key]time.Time)
	for _, k := range a.list() {
		seen[k.key] = k.firstSeen
	}
	var (
		overdue = make(map[state.Key]time.Time)
		kept    []storedResponse
		tokens  []*statev1.Record
	)
	for r := range v.All(statev1.Type_TYPE_TOKEN) {
		key, t := state.KeyOf(r.GetKey()), r.GetToken()
		switch {
		case t.GetExpiresAt() == 0:
		// A record without an expiry time reserves a name or an address, and never expires.
		case isResponseKey(key):
			k := storedResponse{key: key, index: r.GetModifyIndex(), firstSeen: instant, bytes: len(t.GetResponse())}
			if first, ok := seen[key]; ok {
				k.firstSeen = first
			}
			if instant.Sub(k.firstSeen) >= ResponseTTL {
				expired = append(expired, r.GetKey())
			}
			kept = append(kept, k)
		default:
			tokens = append(tokens, r)
			if now.Unix() < t.GetExpiresAt() {
				continue
			}
			since, ok := a.expiredSince[key]
			if !ok {
				since = instant
			}
			overdue[key] = since
			if instant.Sub(since) >= clientTokenGracePeriod {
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
	slices.SortFunc(kept, func(a, b storedResponse) int { return cmp.Compare(a.index, b.index) })
	a.reset(kept)
	a.expiredSince = overdue
	return expired
}
