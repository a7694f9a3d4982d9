package processes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// recordTimeout limits how long the cluster may take to store a DNS or endpoint fault in its replicated
// state, or to remove it.
//
// Such a fault is stored without an expiry. An expiry would be measured on the simulated DNS clock, which
// users advance while the fault is active. If the supervisor is killed, `postern fault clear` removes the
// fault.
const recordTimeout = 5 * time.Second

// records tracks the DNS and endpoint faults that this supervisor has stored in the cluster's replicated
// state. The cluster stores one record per kind and target, so several active faults (leases) can share a
// record. The record then reflects the newest of them, and is removed when the last one ends.
type records struct {
	// mu is held while a record is changed, so that an older change cannot overwrite a newer one.
	mu     sync.Mutex
	wanted []*faultRecord
}

// faultRecord is the request that stores one active fault in the cluster's state, together with the key of its
// record.
type faultRecord struct {
	key     recordKey
	request *adminv1.SetDnsFaultRequest
}

// recordKey is the key that identifies a record in the cluster.
type recordKey struct{ kind, place, name, zone, outageID string }

func recordKeyOf(r interface {
	GetKind() string
	GetPlace() string
	GetName() string
	GetZone() string
	GetOutage() string
}) recordKey {
	if f, err := fault.Parse(r.GetOutage()); err == nil {
		return recordKey{outageID: f.OutageID()}
	}
	return recordKey{kind: r.GetKind(), place: r.GetPlace(), name: r.GetName(), zone: r.GetZone()}
}

// newestFor returns the most recently added fault that is stored under the key t, or nil if there is none.
func (r *records) newestFor(t recordKey) *faultRecord {
	for _, w := range slices.Backward(r.wanted) {
		if w.key == t {
			return w
		}
	}
	return nil
}

// storeInCluster stores a DNS or endpoint fault in the cluster's replicated state. It sets l.undo to a function
// that removes the record again, or restores another active fault with the same target.
func (f *Faults) storeInCluster(ctx context.Context, l *lease) error {
	request := fault.Record(l.fault)
	w := &faultRecord{recordKeyOf(request), request}
	f.records.mu.Lock()
	defer f.records.mu.Unlock()
	f.records.wanted = append(f.records.wanted, w)
	l.undo = func() error {
		f.records.mu.Lock()
		defer f.records.mu.Unlock()
		isReplaced := slices.Contains(f.records.wanted, w) && f.records.newestFor(w.key) != w
		f.records.wanted = slices.DeleteFunc(f.records.wanted, func(other *faultRecord) bool { return other == w })
		if isReplaced {
			// To write the newer fault again would restart its first N requests.
			return nil
		}
		if other := f.records.newestFor(w.key); other != nil {
			return f.writeRecord(context.Background(), other)
		}
		return f.callAdmin(context.Background(), w.removeFromCluster)
	}
	if err := f.writeRecord(ctx, w); err != nil {
		// The user reads this error, so omit gRPC's prefix.
		return errors.New(status.Convert(err).Message())
	}
	return nil
}

// removeFromCluster removes the record.
func (w *faultRecord) removeFromCluster(ctx context.Context, client adminv1.AdminClient) error {
	list, err := client.ListDnsFaults(ctx, &adminv1.ListDnsFaultsRequest{})
	if err != nil {
		return err
	}
	for _, f := range list.GetFaults() {
		if w.key != recordKeyOf(f) {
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

// writeRecord writes w's record to the cluster.
func (f *Faults) writeRecord(ctx context.Context, w *faultRecord) error {
	return f.callAdmin(ctx, func(ctx context.Context, client adminv1.AdminClient) error {
		_, err := client.SetDnsFault(ctx, w.request)
		return err
	})
}

func (f *Faults) callAdmin(ctx context.Context, change func(context.Context, adminv1.AdminClient) error) error {
	client, closeConn, err := f.cfg.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	return change(ctx, client)
}

// newFaults returns the faults of a supervisor's members.
func (s *Supervisor) newFaults() *Faults {
	return NewFaults(FaultsConfig{
		Members:   s.faultMembers,
		Addresses: s.peerAddresses,
		Endpoint:  s.adminEndpoint,
		Paused:    s.isPaused,
		Admin:     s.adminClient,
		Impose:    s.startProcessFault,
		Logger:    s.log,
	})
}

// peerAddresses returns where the members listen for each other.
func (s *Supervisor) peerAddresses() map[string][]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := map[string][]string{}
	for _, m := range s.state.Members {
		out[m.Name] = []string{cmp.Or(m.GRPC, m.Public, m.DNS)}
	}
	return out
}

func (s *Supervisor) adminEndpoint(name string) (admin, secret string, running bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.members {
		if m.ID == name {
			return m.Admin, s.state.Control.Secret, m.Running()
		}
	}
	return "", "", false
}
