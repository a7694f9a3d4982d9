package processes

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// recordPatience limits how long the cluster may take to store a DNS or endpoint fault in its replicated
// state, or to remove it.
//
// Such a fault is stored without an expiry. An expiry would be measured on the simulated DNS clock, which
// users advance while the fault is active. If the supervisor is killed, `postern fault clear` removes the
// fault.
const recordPatience = 5 * time.Second

// records tracks the DNS and endpoint faults that this supervisor has stored in the cluster's replicated
// state. The cluster stores one record per kind and target, so several active faults (leases) can share a
// record. The record then reflects the newest of them, and is removed when the last one ends.
type records struct {
	// mu is held while a record is changed, so that an older change cannot overwrite a newer one.
	mu     sync.Mutex
	wanted []*recorded
}

// recorded is the request that stores one active fault in the cluster's state, together with the key of its
// record.
type recorded struct {
	target  target
	request *adminv1.SetDnsFaultRequest
}

// target is the key that identifies a record in the cluster.
type target struct{ kind, place, name, zone, outageID string }

func targetOf(r interface {
	GetKind() string
	GetPlace() string
	GetName() string
	GetZone() string
	GetOutage() string
}) target {
	if f, err := fault.Parse(r.GetOutage()); err == nil {
		return target{outageID: f.OutageID()}
	}
	return target{kind: r.GetKind(), place: r.GetPlace(), name: r.GetName(), zone: r.GetZone()}
}

// newest returns the most recently added fault that is stored under the key t, or nil if there is none.
func (r *records) newest(t target) *recorded {
	for _, w := range slices.Backward(r.wanted) {
		if w.target == t {
			return w
		}
	}
	return nil
}

// inRecord stores a DNS or endpoint fault in the cluster's replicated state. It sets l.end to a function
// that removes the record again, or restores another active fault with the same target.
func (f *Faults) inRecord(ctx context.Context, l *lease) error {
	request := fault.Record(l.fault)
	w := &recorded{targetOf(request), request}
	f.records.mu.Lock()
	defer f.records.mu.Unlock()
	f.records.wanted = append(f.records.wanted, w)
	l.end = func() error {
		f.records.mu.Lock()
		defer f.records.mu.Unlock()
		f.records.wanted = slices.DeleteFunc(f.records.wanted, func(other *recorded) bool { return other == w })
		if other := f.records.newest(w.target); other != nil {
			return f.set(context.Background(), other)
		}
		return f.record(context.Background(), w.clear)
	}
	return f.set(ctx, w)
}

// clear removes the record.
func (w *recorded) clear(ctx context.Context, client adminv1.AdminClient) error {
	list, err := client.ListDnsFaults(ctx, &adminv1.ListDnsFaultsRequest{})
	if err != nil {
		return err
	}
	for _, f := range list.GetFaults() {
		if w.target != targetOf(f) {
			continue
		}
		// NotFound means that the record has been cleared by other means.
		request := &adminv1.ClearDnsFaultsRequest{Ids: []string{f.GetId()}}
		if _, err := client.ClearDnsFaults(ctx, request); status.Code(err) != codes.NotFound {
			return err
		}
	}
	return nil
}

// set writes w's record to the cluster.
func (f *Faults) set(ctx context.Context, w *recorded) error {
	return f.record(ctx, func(ctx context.Context, client adminv1.AdminClient) error {
		_, err := client.SetDnsFault(ctx, w.request)
		return err
	})
}

func (f *Faults) record(ctx context.Context, change func(context.Context, adminv1.AdminClient) error) error {
	client, closeConn, err := f.cfg.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	ctx, cancel := context.WithTimeout(ctx, recordPatience)
	defer cancel()
	return change(ctx, client)
}

// newFaults returns the faults of a supervisor's members.
func (s *Supervisor) newFaults() *Faults {
	return NewFaults(FaultsConfig{
		Members:   s.known,
		Addresses: s.listening,
		Endpoint:  s.endpoint,
		Paused:    s.isPaused,
		Admin:     s.client,
		Impose:    s.impose,
		Logger:    s.log,
	})
}

// listening returns where the members listen for each other.
func (s *Supervisor) listening() map[string][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string][]string{}
	for _, m := range s.state.Members {
		out[m.Name] = []string{cmp.Or(m.GRPC, m.Public, m.DNS)}
	}
	return out
}

func (s *Supervisor) endpoint(name string) (admin, secret string, running bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.members {
		if m.ID == name {
			return m.Admin, s.state.Control.Secret, m.Running()
		}
	}
	return "", "", false
}
