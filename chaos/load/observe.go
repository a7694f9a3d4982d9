package load

import (
	"context"
	"encoding/hex"
	"fmt"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/display/condition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

const (
	observeInterval = 250 * time.Millisecond
	hashInterval    = 4 * time.Second
	// leaderHeadStart spares the other nodes a query, which they would only forward to the leader.
	leaderHeadStart = 20 * time.Millisecond
)

// Observe implements Transport. It also records the machine's load, and the writes of other users.
func (s *Sockets) Observe(ctx context.Context) {
	var sampling sync.WaitGroup
	defer sampling.Wait()
	sampling.Go(func() { recordMachineLoad(ctx, s.Record) })
	o := &observer{Sockets: s, versions: map[string]uint64{}}
	defer o.close()
	o.recordForeignWrites(ctx)
	hashed, last := time.Now(), time.Now()
	for {
		now := time.Now()
		if jump := clockJump(last, now); jump.Abs() > minClockJump {
			s.Record.AddEvent(history.Line{Kind: history.Machine, Key: history.Clock, Value: fmt.Sprint(jump.Milliseconds())})
		}
		last = now
		o.recordStatus(ctx)
		if time.Since(hashed) > hashInterval {
			hashed = time.Now()
			o.recordStateHashes(ctx)
			o.recordForeignWrites(ctx)
		}
		select {
		case <-ctx.Done():
			o.recordStatus(ctx)
			o.recordForeignWrites(context.WithoutCancel(ctx))
			return
		case <-time.After(observeInterval):
		}
	}
}

// minClockJump is the smallest clock change that counts as a jump. Normal clock corrections between two samples
// are far smaller.
const minClockJump = 100 * time.Millisecond

// clockJump returns how far the wall clock jumped between two times, relative to the monotonic clock.
func clockJump(from, to time.Time) time.Duration {
	return to.Round(0).Sub(from.Round(0)) - to.Sub(from)
}

type observer struct {
	*Sockets
	// lastAuditID identifies the last audit event that was examined in the search for writes by other users of
	// the cluster (see observer.recordForeignWrites).
	lastAuditID string
	// leader is the last Leader line, and termReadAt is the time at which the leader last reported its term.
	leader     history.Line
	termReadAt time.Time
	versions   map[string]uint64
	conns      map[string]Conn
}

func (o *observer) close() {
	for _, conn := range o.conns {
		_ = conn.Close()
	}
}

func (o *observer) adminClient(m Member) adminv1.AdminClient {
	conn := o.conn(m)
	if conn == nil {
		return nil
	}
	return adminv1.NewAdminClient(conn)
}

func (o *observer) conn(m Member) Conn {
	conn := o.conns[m.API]
	if conn == nil {
		var err error
		if conn, err = o.Dial(m); err != nil {
			return nil
		}
		if o.conns == nil {
			o.conns = map[string]Conn{}
		}
		o.conns[m.API] = conn
	}
	return conn
}

// recordStatus asks all nodes for their status, concurrently because a node may hang. A node counts as the leader
// if it reports so itself, or if a node in contact with it does. Canceling ctx does not abort the queries,
// because an aborted query would be recorded as a lost leader.
func (o *observer) recordStatus(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	nodes := nodesOf(o.Members())
	type answer struct {
		node   string
		status *adminv1.StatusResponse
		err    error
	}
	answers := make(chan answer, len(nodes))
	for _, m := range nodes {
		admin := o.adminClient(m)
		isFollower := o.leader.Target != "" && m.Name != o.leader.Target
		go func() {
			if isFollower {
				time.Sleep(leaderHeadStart)
			}
			status, err := admin.Status(ctx, &adminv1.StatusRequest{PlacesOnly: true})
			answers <- answer{m.Name, status, err}
		}()
	}
	leader := ""
	failures := map[string]error{}
	for range nodes {
		next := <-answers
		if next.err != nil {
			failures[next.node] = next.err
		}
		status := next.status
		if !condition.KnowsPlaces(status) {
			continue
		}
		leader = status.GetLeader()
		for _, p := range status.GetPlaces() {
			if p.GetVersion() > o.versions[p.GetId()] {
				o.versions[p.GetId()] = p.GetVersion()
				o.Record.AddEvent(history.Line{Kind: history.Place, Target: p.GetId(), Version: p.GetVersion()})
			}
		}
		break
	}
	if silent := silentNodesThatMayLead(failures, len(nodes)); leader == "" && len(silent) > 0 {
		o.recordFailedSample(silent)
		return
	}
	o.recordLeader(ctx, leader)
}

func (o *observer) recordStateHashes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, m := range nodesOf(o.Members()) {
		answer, err := o.adminClient(m).HashState(ctx, &adminv1.HashStateRequest{})
		if err == nil {
			o.Record.AddEvent(history.Line{
				Kind:    history.State,
				Target:  m.Name,
				Version: answer.GetIndex(),
				Value:   hex.EncodeToString(answer.GetHash()[:8]),
			})
		}
	}
}

// RecordStateHashes implements Transport.
func (s *Sockets) RecordStateHashes(ctx context.Context) {
	o := &observer{Sockets: s}
	defer o.close()
	for range 5 {
		o.recordStateHashes(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(100 * time.Millisecond):
		}
	}
}
