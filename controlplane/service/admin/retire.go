package admin

import (
	"context"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func placeKey(p *statev1.Place) state.Key {
	return state.Key{Type: statev1.Type_TYPE_PLACE, ID: p.GetId()}
}

// retire adds the retired record of p to txn. The caller replaces or deletes p's own record.
func retire(txn *statev1.Txn, p *statev1.Place) {
	retired := state.RetiredPlace(p)
	txn.Puts = append(txn.Puts, state.NewRecord(placeKey(retired), retired))
}

// displace returns an error unless a new instance may take over the place old. If the old instance has not announced
// its stop, it may be serving behind a partition, so txn retires it.
//
// Both refusals must have the code Aborted, by which released followers recognize a refused registration.
func (a *server) displace(txn *statev1.Txn, old *statev1.Place, successor *adminv1.PlaceRegistration) error {
	sameProcess := old.GetCarrier() == successor.GetCarrier() && (old.GetKind() == "edge") == (successor.GetKind() == "edge")
	if !sameProcess || old.GetGroup() == "" && successor.GetGroup() != "" {
		return apierr.Aborted(apierr.Conflict(
			"place %q is registered by another instance with another certificate: remove it first (`postern admin places remove %s`)",
			old.GetId(), old.GetCarrier()))
	}
	active, stopped := a.cfg.Places.Presence(old)
	if active {
		return apierr.Aborted(apierr.Conflict(
			"place %q is registered by another instance, which was running a moment ago: stop that process, or choose another --id",
			old.GetId()))
	}
	if !stopped {
		retire(txn, old)
	}
	return nil
}

// mayHoldLease reports whether p is an ephemeral place that may serve behind a partition until its record expires.
func (a *server) mayHoldLease(p *statev1.Place) bool {
	if !p.GetEphemeral() {
		return false
	}
	_, stopped := a.cfg.Places.Presence(p)
	return !stopped
}

// checkNoLease returns an error if removing a place would let waits finish while its process may still be serving.
func (a *server) checkNoLease(ctx context.Context, id string) error {
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return err
	}
	for _, r := range placesOf(v, id) {
		if p := r.GetPlace(); a.mayHoldLease(p) {
			return apierr.FailedPrecondition(apierr.BadRequest(
				"%s may still be serving behind a partition. It expires by itself after %v of silence. "+
					"If you know that its process is gone, repeat the command with --force",
				id, time.Duration(p.GetMaxStalenessMs())*time.Millisecond))
		}
	}
	return nil
}

// maxExpiries limits the number of places that expire in one transaction.
const maxExpiries = 200

// ExpirePlaces removes the places that expired returns, in two steps. A place could renew its lease just before its
// removal commits, so one call only retires the place, which ends the renewals. A later call deletes the retired
// record if the place has remained silent.
func ExpirePlaces(ctx context.Context, cfg service.Config, expired func(*state.View) []*statev1.Record) error {
	// Look at this node's state first, because a commit that changes nothing still asks the other nodes.
	if len(expired(cfg.Cluster.StaleView())) == 0 {
		return nil
	}
	_, err := service.Commit(ctx, cfg, func(v *state.View) (*statev1.Txn, error) {
		records := expired(v)
		if len(records) == 0 {
			return nil, nil
		}
		txn := &statev1.Txn{}
		for _, r := range records[:min(len(records), maxExpiries)] {
			forget(txn, r)
			if !state.IsRetired(r.GetPlace()) {
				retire(txn, r.GetPlace())
			}
		}
		if slices.ContainsFunc(records, isEdge) {
			noteLostHits(v, txn, fault.Edge)
		}
		return txn, nil
	})
	return err
}
