package processes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// FaultsConfig configures Faults.
type FaultsConfig struct {
	// Members returns the current members, including those that are not running. It may omit the details that the
	// selectors do not depend on.
	Members func(ctx context.Context, selectors fault.Targets) []fault.Member
	// Addresses returns where each member listens.
	Addresses func() map[string][]string
	// Endpoint returns the address and secret of a member's admin listener. running is false if the member
	// has exited.
	Endpoint func(name string) (admin, secret string, running bool)
	// Paused, if set, reports whether the supervisor has paused a member.
	Paused func(name string) bool
	// Admin returns a client for the cluster, and a function that closes it.
	Admin func() (adminv1.AdminClient, func(), error)
	// Impose starts a process or certificate fault, and returns a function that ends it. After an error,
	// that function undoes whatever was started; it is nil if nothing was.
	Impose func(ctx context.Context, f fault.Fault) (end func() error, err error)
	Logger *slog.Logger
}

// Faults manages the faults of a cluster. Each fault is a lease, which the command that requested it
// renews. The affected processes also get their faults as leases, so that no fault outlives the supervisor.
type Faults struct {
	cfg  FaultsConfig
	mux  *http.ServeMux
	wake chan struct{}

	mu         sync.Mutex
	leases     []*lease
	leaseCount int
	// storing holds the outages that are being stored. The processes get them first, so that no hit goes uncounted.
	storing []*lease
	// clearing holds the faults that are being cleared, until the processes have reported their last hits.
	clearing []*lease
	// faulty is the set of members whose last response listed faults. They keep getting updates until they
	// confirm that they have none.
	faulty map[string]bool
	// sendLocks holds one lock per member. It is held while the member is sent its faults, so that an older
	// list never arrives last.
	sendLocks map[string]*sync.Mutex

	records records
}

// lease is an active fault and its expiry.
type lease struct {
	id    string
	fault fault.Fault
	// until is when the fault expires, or zero if it never does. It is guarded by Faults.mu.
	until time.Time
	// renewed is true if the request gave no duration, which means that the requesting command keeps
	// renewing the fault while it runs.
	renewed bool
	// expiring is true while Run is trying to end the expired fault. Faults.mu guards it.
	expiring bool
	// hits holds the number of hits in each process, by its name. Faults.mu guards it.
	hits map[string]int64
	// renewals records how regularly the processes have received the fault. Faults.mu guards it.
	renewals renewals

	ending sync.Mutex
	ended  bool
	// undo undoes a fault that the supervisor applied, such as a killed process or a DNS fault stored in the
	// cluster. It is nil for the faults that are sent to the processes, such as link and disk faults.
	undo func() error
}

// NewFaults returns a Faults with no faults in force.
func NewFaults(cfg FaultsConfig) *Faults {
	f := &Faults{
		cfg:       cfg,
		mux:       http.NewServeMux(),
		wake:      make(chan struct{}, 1),
		faulty:    map[string]bool{},
		sendLocks: map[string]*sync.Mutex{},
	}
	f.mux.HandleFunc("GET /faults", jsonHandler(func(r *http.Request, _ struct{}) (any, error) {
		// The processes respond with their hits.
		f.sendFaults(r.Context(), f.hasFaultsFor)
		return map[string]any{"faults": f.List()}, nil
	}))
	f.mux.HandleFunc("POST /faults", jsonHandler(func(r *http.Request, w supervision.Wanted) (any, error) { return f.addFault(r.Context(), w) }))
	f.mux.HandleFunc("PUT /faults/{id}", jsonHandler(func(r *http.Request, w supervision.Wanted) (any, error) {
		return f.renewLease(r.PathValue("id"), leaseDuration(w))
	}))
	f.mux.HandleFunc("DELETE /faults", jsonHandler(func(r *http.Request, u supervision.Unwanted) (any, error) {
		return f.clearFaults(r.Context(), u)
	}))
	return f
}

// ServeHTTP serves the commands below /faults.
func (f *Faults) ServeHTTP(w http.ResponseWriter, r *http.Request) { f.mux.ServeHTTP(w, r) }

// maxFaultDuration limits ForMS to what a time.Duration can hold.
const maxFaultDuration = 10 * 365 * 24 * time.Hour

func leaseDuration(w supervision.Wanted) time.Duration {
	if w.ForMS <= 0 {
		return fault.Lease
	}
	return time.Duration(min(w.ForMS, maxFaultDuration.Milliseconds())) * time.Millisecond
}

// Add activates a fault with no expiry, and returns it with its role selectors resolved to member names.
func (f *Faults) Add(ctx context.Context, wanted fault.Fault) (supervision.Held, error) {
	added, err := f.addFault(ctx, supervision.Wanted{Fault: wanted, UntilCleared: true})
	return added.Fault, err
}

// addFault activates a fault for the duration in w.
func (f *Faults) addFault(ctx context.Context, w supervision.Wanted) (supervision.Added, error) {
	if w.Fault.Kind == "" {
		return supervision.Added{}, usageError("fault: must be the text of one")
	}
	resolved, err := w.Fault.Resolve(f.cfg.Members(ctx, slices.Concat(w.Fault.On, w.Fault.To)))
	if err != nil {
		return supervision.Added{}, usageError("%w", err)
	}
	l := &lease{fault: resolved, renewed: !w.UntilCleared && w.ForMS <= 0, hits: map[string]int64{}}
	switch {
	case resolved.Kind == fault.Process, resolved.Kind == fault.Certificate:
		l.undo, err = f.cfg.Impose(ctx, resolved)
	case resolved.Recorded():
		if resolved.IsOutage() {
			f.announce(ctx, l)
		}
		err = f.storeInCluster(ctx, l)
	}
	if err != nil && l.undo == nil {
		return supervision.Added{}, fmt.Errorf("%s: %w", resolved, err)
	}
	f.mu.Lock()
	f.storing = slices.DeleteFunc(f.storing, func(other *lease) bool { return other == l })
	f.assignID(l)
	switch {
	case err != nil:
		// Part of the fault may have started. Expire the lease, so that Run undoes that part.
		l.until = time.Now()
	case !w.UntilCleared:
		l.until = time.Now().Add(leaseDuration(w))
	}
	f.leases = append(f.leases, l)
	out := supervision.Added{Fault: l.describe()}
	f.mu.Unlock()
	if err != nil {
		f.Push()
		return supervision.Added{}, fmt.Errorf("%s: %w", resolved, err)
	}
	if resolved.Effect == fault.Kill || resolved.Effect == fault.Pause {
		for _, name := range resolved.On {
			f.hitProcess(resolved, name)
		}
	}
	concerned := func(name string) bool { return concernsProcess(resolved, name) }
	if l.undo == nil {
		_, out.Silent = f.sendUntilConfirmed(ctx, w.ConfirmTimeoutMS, concerned)
	} else {
		// A fault that the supervisor applies is in force without a confirmation. The processes only count its hits.
		f.sendFaults(ctx, concerned)
	}
	// Wake Run, so that it learns when the lease expires.
	f.Push()
	return out, nil
}

// assignID gives a lease its ID, unless it has one. Faults.mu is held.
func (f *Faults) assignID(l *lease) {
	if l.id == "" {
		f.leaseCount++
		l.id = strconv.Itoa(f.leaseCount)
	}
}

// announce lets the processes count the hits of an outage that is about to be stored.
func (f *Faults) announce(ctx context.Context, l *lease) {
	f.mu.Lock()
	f.assignID(l)
	f.storing = append(f.storing, l)
	f.mu.Unlock()
	f.sendFaults(ctx, func(string) bool { return true })
}

// describe describes the lease. Faults.mu is held.
func (l *lease) describe() supervision.Held {
	h := supervision.Held{ID: l.id, Fault: l.fault, Renewed: l.renewed}
	for _, hits := range l.hits {
		h.Hits += hits
	}
	if !l.until.IsZero() {
		h.Left = max(time.Until(l.until), time.Millisecond)
	}
	return h
}

// hitProcess counts that an active fault has killed or paused the named process.
func (f *Faults) hitProcess(applied fault.Fault, name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range f.leases {
		if l.fault.String() == applied.String() {
			l.hits[name]++
		}
	}
}

func (f *Faults) renewLease(id string, lasting time.Duration) (supervision.Held, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.IndexFunc(f.leases, func(l *lease) bool { return l.id == id })
	if i < 0 {
		return supervision.Held{}, usageError("fault %q: it has expired or was cleared", id)
	}
	f.leases[i].until = time.Now().Add(lasting)
	return f.leases[i].describe(), nil
}

// List returns the active faults.
func (f *Faults) List() []supervision.Held {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := make([]supervision.Held, 0, len(f.leases))
	for _, l := range f.leases {
		out = append(out, l.describe())
	}
	return out
}

// Clear ends the faults with these ids, or all, and returns an error unless it is certain
// that they have ended.
func (f *Faults) Clear(ctx context.Context, ids ...string) error {
	cleared, err := f.clearFaults(ctx, supervision.Unwanted{IDs: ids})
	if err != nil {
		return err
	}
	for name, reason := range cleared.Silent {
		return fmt.Errorf("%s has not confirmed the end of the faults: %s", name, reason)
	}
	return nil
}

func (f *Faults) clearFaults(ctx context.Context, u supervision.Unwanted) (supervision.Cleared, error) {
	ids := u.IDs
	out := supervision.Cleared{Cleared: []supervision.Held{}}
	f.mu.Lock()
	var ending []*lease
	for _, l := range f.leases {
		if len(ids) == 0 || slices.Contains(ids, l.id) {
			ending = append(ending, l)
			out.Cleared = append(out.Cleared, l.describe())
			out.Lapsed = append(out.Lapsed, l.renewals.lapsedBy(time.Now())...)
		}
	}
	f.mu.Unlock()
	if len(ids) > len(ending) {
		return out, usageError("fault %q: no such fault is in force", ids[0])
	}
	f.mu.Lock()
	f.clearing = append(f.clearing, ending...)
	f.mu.Unlock()
	var group sync.WaitGroup
	errs := make([]error, len(ending))
	for i, l := range ending {
		group.Go(func() { errs[i] = f.endLease(l) })
	}
	group.Wait()
	out.Clean, out.Silent = f.sendUntilConfirmed(ctx, u.ConfirmTimeoutMS, func(string) bool { return true })
	f.mu.Lock()
	defer f.mu.Unlock()
	for i, l := range ending {
		out.Cleared[i].Hits = l.describe().Hits
		at := slices.Index(f.clearing, l)
		f.clearing = slices.Delete(f.clearing, at, at+1)
	}
	return out, errors.Join(errs...)
}

// endLease ends a fault. If it can't, the fault stays in the list, and Run tries again.
func (f *Faults) endLease(l *lease) error {
	l.ending.Lock()
	defer l.ending.Unlock()
	if l.ended {
		return nil
	}
	if l.undo != nil {
		if err := l.undo(); err != nil {
			f.mu.Lock()
			defer f.mu.Unlock()
			l.until = time.Now()
			return fmt.Errorf("end %s: %w", l.fault, err)
		}
	}
	l.ended = true
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leases = slices.DeleteFunc(f.leases, func(other *lease) bool { return other == l })
	return nil
}

// Push sends the faults to the processes immediately, for example after one has started.
func (f *Faults) Push() { sched.Signal(f.wake) }

// End ends all faults before the cluster stops. Any fault that it can't end expires by itself.
func (f *Faults) End() {
	if len(f.List()) == 0 {
		return
	}
	if err := f.Clear(context.Background()); err != nil {
		f.cfg.Logger.Warn("faults not cleared", "error", err)
	}
}

// Run renews the faults in the processes, and ends the faults whose leases have expired, until ctx is done.
func (f *Faults) Run(ctx context.Context) error {
	var ending sync.WaitGroup
	defer ending.Wait()
	var silent map[string]string
	for {
		next := f.expireLeases(&ending)
		if mayStillAnswer(silent) && next > 0 {
			next = min(next, resendInterval)
		}
		var timer <-chan time.Time
		if next > 0 {
			timer = time.After(next)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-f.wake:
		case <-timer:
		}
		_, silent = f.sendFaults(ctx, func(name string) bool { return f.hasFaultsFor(name) })
	}
}

// resendInterval is the retry interval for a process that did not respond. It may be starting, and has no faults
// until it receives them.
const resendInterval = 50 * time.Millisecond

// expireLeases ends the faults whose leases have expired. It returns the time until the next check, or 0 if there
// is nothing to renew.
func (f *Faults) expireLeases(ending *sync.WaitGroup) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := time.Duration(0)
	if len(f.leases)+len(f.faulty) > 0 {
		next = fault.Renew
	}
	for _, l := range f.leases {
		if l.until.IsZero() {
			continue
		}
		left := time.Until(l.until)
		if left > 0 {
			next = min(next, left)
			continue
		}
		// Skip a fault that an earlier call is still trying to end.
		if l.expiring {
			continue
		}
		l.expiring = true
		ending.Go(func() {
			err := f.endLease(l)
			f.mu.Lock()
			l.expiring = false
			f.mu.Unlock()
			if err != nil {
				f.cfg.Logger.Warn("fault does not end", "fault", l.fault.String(), "error", err)
				return
			}
			f.Push()
		})
	}
	return next
}

// concernsProcess reports whether a fault must be sent to the named process, which applies the fault or counts its hits.
func concernsProcess(f fault.Fault, name string) bool {
	switch f.Kind {
	case fault.Link:
		return slices.Contains(f.On, name) || slices.Contains(f.To, name)
	case fault.Disk, fault.Clock, fault.Certificate:
		return slices.Contains(f.On, name)
	case fault.Snapshots, fault.Backend, fault.DNS, fault.Endpoints:
		// Send these to all processes, because every node sends snapshots and may commit DNS changes, every
		// edge calls backends, and every DNS server answers queries.
		return true
	}
	// Any edge may count the hits of an outage.
	return f.IsOutage()
}

func (f *Faults) hasFaultsFor(name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.faulty[name] || slices.ContainsFunc(f.leases, func(l *lease) bool { return concernsProcess(l.fault, name) })
}

// sendTimeout limits how long a process may take to respond, so that a hung process does not delay the
// renewals of the others.
const sendTimeout = fault.Renew

// SilentBecausePaused is the reason in Added.Silent and Cleared.Silent for a paused process.
const SilentBecausePaused = "it does not answer, because it is paused"

var errPaused = errors.New(SilentBecausePaused)

// mayStillAnswer reports whether it is worth asking one of the silent processes again. A paused process gets its faults
// when it resumes.
func mayStillAnswer(silent map[string]string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(silent)), func(reason string) bool { return reason != SilentBecausePaused })
}

// sendFaults sends the current list of faults to the running processes that the filter who selects. Each process
// gets only the faults that concern it. sendFaults returns the processes that confirmed their list, and the
// reason for each process that did not.
func (f *Faults) sendFaults(ctx context.Context, who func(name string) bool) (confirmed []string, silent map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	addresses := f.cfg.Addresses()
	var asking sync.WaitGroup
	var mu sync.Mutex
	for name := range addresses {
		admin, secret, running := f.cfg.Endpoint(name)
		paused := f.cfg.Paused != nil && f.cfg.Paused(name)
		if !running || paused {
			f.forgetRenewals(name)
		}
		if !running || !who(name) {
			continue
		}
		asking.Go(func() {
			// Waiting for a paused process would delay the start and the end of every fault. The process would also
			// read the outdated lists, in any order, when it resumes.
			err := errPaused
			if !paused {
				err = f.sendFaultsTo(ctx, name, fault.Client{Address: admin, Secret: secret}, addresses)
			}
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				confirmed = append(confirmed, name)
				return
			}
			if silent == nil {
				silent = map[string]string{}
			}
			silent[name] = err.Error()
			if errors.Is(err, context.DeadlineExceeded) {
				silent[name] = "it does not answer"
			}
		})
	}
	asking.Wait()
	slices.Sort(confirmed)
	return confirmed, silent
}

// sendUntilConfirmed repeats sendFaults until all selected processes have confirmed, or until timeoutMS milliseconds
// have passed.
func (f *Faults) sendUntilConfirmed(
	ctx context.Context, timeoutMS int64, who func(name string) bool,
) (confirmed []string, silent map[string]string) {
	began := time.Now()
	for {
		confirmed, silent = f.sendFaults(ctx, who)
		if !mayStillAnswer(silent) || time.Since(began).Milliseconds() >= timeoutMS || !sched.Sleep(ctx, resendInterval) {
			return confirmed, silent
		}
	}
}

func (f *Faults) sendFaultsTo(ctx context.Context, name string, client fault.Client, addresses map[string][]string) error {
	f.mu.Lock()
	turn := f.sendLocks[name]
	if turn == nil {
		turn = new(sync.Mutex)
		f.sendLocks[name] = turn
	}
	f.mu.Unlock()
	turn.Lock()
	defer turn.Unlock()
	want := []fault.Leased{}
	f.mu.Lock()
	for _, l := range slices.Concat(f.leases, f.storing) {
		if concernsProcess(l.fault, name) {
			want = append(want, fault.Leased{ID: l.id, Fault: l.fault})
		}
	}
	f.mu.Unlock()
	sent := time.Now()
	got, err := client.Put(ctx, want, addresses)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, l := range slices.Concat(f.leases, f.clearing) {
		// Keep the larger count, because a restarted process counts from 0 again.
		l.hits[name] = max(l.hits[name], got.Hits[l.id])
		if slices.ContainsFunc(want, func(w fault.Leased) bool { return w.ID == l.id }) {
			l.renewals.recordRenewal(name, sent, time.Now())
		}
	}
	if len(got.Faults) > 0 {
		f.faulty[name] = true
	} else {
		delete(f.faulty, name)
	}
	if len(got.Faults) != len(want) {
		return fmt.Errorf("%d faults are in force, not %d", len(got.Faults), len(want))
	}
	return nil
}
