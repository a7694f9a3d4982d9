package vpcclient

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

const (
	// edgeTimeout limits the wait while no edge has the version yet.
	edgeTimeout = time.Second
	// edgeGrace is how long the other edges may take once one edge has the version.
	edgeGrace = 200 * time.Millisecond
)

// Edges gives the healthy edges of a cluster a moment to receive a version, so that a client that starts
// right after a change usually sees that change. Unlike `postern wait`, it guarantees nothing: it does not
// wait for an edge that is cut off or much slower than the others.
//
// The zero value is ready for use, and is safe for concurrent use.
type Edges struct {
	mu sync.Mutex
	// awaited is the newest version that Await has waited for.
	awaited uint64
	// late holds the versions of the edges that missed the last wait, by their IDs. They are not waited for again until
	// they have caught up.
	late map[string]uint64
}

// Await waits until the healthy edges have the given version. Version 0 means the newest version.
func (e *Edges) Await(ctx context.Context, admin adminv1.AdminClient, version uint64) error {
	return e.await(ctx, admin, version, func(uint64) bool { return false })
}

// await is like Await, but gives the whole edgeTimeout to an edge whose version isTooOld.
func (e *Edges) await(ctx context.Context, admin adminv1.AdminClient, version uint64, isTooOld func(uint64) bool) error {
	e.mu.Lock()
	awaited, late := e.awaited, e.late
	e.mu.Unlock()
	if version != 0 && version <= awaited {
		return nil
	}
	worthWaiting := func(p *adminv1.Place) bool {
		_, wasLate := late[p.GetId()]
		return p.GetState() != "unreachable" && !(wasLate && p.GetVersion() < awaited)
	}
	last, err := watchVersionProgress(ctx, admin, version, worthWaiting, isTooOld)
	if err != nil {
		return fmt.Errorf("wait for the edges: %w", err)
	}
	missed := map[string]uint64{}
	for _, p := range last.GetBlocking() {
		missed[p.GetId()] = p.GetVersion()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if last.GetIndex() > e.awaited {
		e.awaited = last.GetIndex()
		e.late = missed
	}
	return nil
}

// anyLate reports whether the version of an edge that has missed the last wait matches.
func (e *Edges) anyLate(matches func(version uint64) bool) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(e.late)), matches)
}

// watchVersionProgress reads the progress of a version until no edge without the version is worth waiting for, or until
// the time is up. It returns the last progress report, which is nil if the control plane sent none in time.
func watchVersionProgress(
	ctx context.Context, admin adminv1.AdminClient, version uint64, worthWaiting func(*adminv1.Place) bool, isTooOld func(uint64) bool,
) (last *adminv1.WaitResponse, err error) {
	waiting, giveUp := context.WithCancel(ctx)
	defer giveUp()
	timer := time.AfterFunc(edgeTimeout, giveUp)
	defer timer.Stop()
	arrived := false
	stream, err := admin.Wait(waiting, &adminv1.WaitRequest{Index: version, Kinds: []string{"edges"}})
	for err == nil {
		var progress *adminv1.WaitResponse
		if progress, err = stream.Recv(); err != nil {
			break
		}
		last = progress
		if last.GetDone() || !slices.ContainsFunc(last.GetBlocking(), worthWaiting) {
			return last, nil
		}
		needsTime := func(p *adminv1.Place) bool { return worthWaiting(p) && isTooOld(p.GetVersion()) }
		if !arrived && len(last.GetBlocking()) < int(last.GetTotal()) && !slices.ContainsFunc(last.GetBlocking(), needsTime) {
			arrived = true
			timer.Reset(edgeGrace)
		}
	}
	if waiting.Err() != nil {
		// The time is up, which is an error only if the caller's own context has ended.
		return last, ctx.Err()
	}
	return nil, err
}
