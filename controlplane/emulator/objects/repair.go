package objects

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/sched"
)

const (
	// auditEvery is how often a node runs an audit, which checks for content files that have disappeared or
	// were overwritten.
	auditEvery = 30 * time.Second
	// auditRetry is the shorter interval between audits that applies while content files are missing.
	auditRetry = time.Second
	// auditRest limits the share of time that a node spends checking its content files (an audit). After an
	// audit, the node waits auditRest times as long as the audit took, but at most auditEvery.
	auditRest = 10
	// auditPatience is how long Missing waits for a fresh check of the content files before it returns the
	// count that it has.
	auditPatience = 150 * time.Millisecond
	// scrubEvery is how often a node rereads and verifies all its content files, to detect silent disk
	// corruption.
	scrubEvery = 24 * time.Hour
	// followEvery is the minimum interval between two scans of newly written records for content files to
	// fetch.
	followEvery = 20 * time.Millisecond
	// fetchers is the number of files that a node fetches at once.
	fetchers = 4
)

// repair keeps an intact copy of all content that this node's records refer to, until ctx is done. It
// follows changes to the records, and audits all files periodically and on request.
func (o *Objects) repair(ctx context.Context) {
	var (
		// seen is the state index up to which changed records have been scanned for content files to fetch.
		seen uint64
		// rested is the earliest time at which a requested check of all files may start.
		rested   time.Time
		scrubbed = time.Now()
	)
	due := time.NewTimer(0)
	defer due.Stop()
	audit := func() {
		began := time.Now()
		if began.Sub(scrubbed) > scrubEvery {
			scrubbed = began
			o.folder.verified.Clear()
		}
		v := o.cfg.Store.View()
		o.audit(ctx, v)
		seen = v.Index()
		rest := min(auditRest*time.Since(began), auditEvery)
		rested = time.Now().Add(rest)
		if o.countMissing() > 0 {
			due.Reset(max(rest, auditRetry))
		} else {
			due.Reset(auditEvery)
		}
	}
	for sched.Sleep(ctx, followEvery) {
		changed := o.cfg.Store.Watch()
		v := o.cfg.Store.View()
		if v.Index() != seen && !o.follow(ctx, v, seen) {
			due.Reset(0)
		}
		seen = v.Index()
		select {
		case <-ctx.Done():
		case <-changed:
		case <-due.C:
			audit()
		case done := <-o.audits:
			if time.Now().After(rested) {
				audit()
			}
			close(done)
		}
	}
}

// follow fetches the content files of the records that have changed after the index since. It returns false
// if it cannot determine the changes or fetch a file, in which case the caller must check all files (see
// audit).
func (o *Objects) follow(ctx context.Context, v *state.View, since uint64) bool {
	changes, ok := v.ChangesSince(since, ownerTypes...)
	if !ok {
		return false
	}
	fresh := digests{}
	for _, c := range changes {
		fresh.addRecord(c.Record)
	}
	defer o.folder.markRecorded(fresh)
	return len(o.hold(ctx, fresh)) == 0
}

// audit checks every content file that the records in v refer to, and fetches missing or damaged files from
// other nodes.
func (o *Objects) audit(ctx context.Context, v *state.View) {
	needed := referenced(v)
	defer o.folder.markRecorded(needed)
	absent := digests{}
	for d := range needed {
		if ctx.Err() != nil {
			return
		}
		if o.folder.check(d) != nil {
			absent[d] = true
			o.missing.LoadOrStore(d, false)
		}
	}
	o.missing.Range(func(d, _ any) bool {
		if !absent[d.(digest)] {
			o.missing.Delete(d)
		}
		return true
	})
	unreported := digests{}
	var reason error
	for d, err := range o.hold(ctx, absent) {
		if reported, _ := o.missing.Swap(d, true); reported != true {
			unreported[d] = true
			reason = err
		}
	}
	if len(unreported) > 0 && ctx.Err() == nil {
		names := owners(v, func(d digest) bool { return unreported[d] })
		o.cfg.Logger.Warn("this node lacks content and can't fetch it; retrying", "owners", names, "error", reason)
	}
}

// hold fetches the content that this node lacks, and returns an error for each file that it could not get.
func (o *Objects) hold(ctx context.Context, all digests) map[digest]error {
	var mu sync.Mutex
	failed := map[digest]error{}
	var group errgroup.Group
	group.SetLimit(fetchers)
	for d := range all {
		group.Go(func() error {
			err := ctx.Err()
			if err == nil {
				err = o.fetch(ctx, d)
			}
			if err == nil {
				o.missing.Delete(d)
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			failed[d] = err
			return nil
		})
	}
	// Ignore the result, because each file's error is recorded in the map failed.
	_ = group.Wait()
	return failed
}

// Missing returns the number of content files that records refer to but that this node lacks or has
// damaged. It first requests a fresh check of all files, but waits only briefly for the result.
func (o *Objects) Missing(ctx context.Context) int {
	ctx, cancel := context.WithTimeout(ctx, auditPatience)
	defer cancel()
	done := make(chan struct{})
	select {
	case o.audits <- done:
		select {
		case <-done:
		case <-ctx.Done():
		}
	case <-ctx.Done():
	}
	return o.countMissing()
}

func (o *Objects) countMissing() (n int) {
	for range o.missing.Range {
		n++
	}
	return n
}

// RegisterMetrics registers the metrics of the object store with reg, unless reg is nil.
func (o *Objects) RegisterMetrics(reg prometheus.Registerer) error {
	if reg == nil {
		return nil
	}
	return reg.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "postern_objects_missing_files",
		Help: "Content files of objects, functions and layers of which this node has no intact copy.",
	}, func() float64 { return float64(o.countMissing()) }))
}
