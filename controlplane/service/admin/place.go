package admin

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// idlePatience is how long checkIdle waits for a message from an edge or a DNS server before it considers
// the process stopped. A running process sends messages more often than this.
const idlePatience = 3 * time.Second

// RegisterPlaces registers the places (edges, name servers or resolvers) that one process runs. From the
// returned index on, Wait includes them. A place is identified by its ID and the instance number of its
// data directory. Another instance with the same ID is refused while the first one is in contact with the cluster.
func (a *server) RegisterPlaces(ctx context.Context, req *adminv1.RegisterPlacesRequest) (*adminv1.RegisterPlacesResponse, error) {
	carriers := map[string]*adminv1.PlaceRegistration{}
	for _, p := range req.GetPlaces() {
		switch p.GetKind() {
		case "edge", "authority", "resolver":
		default:
			return nil, apierr.BadRequest("Invalid kind %q of place %q: must be edge, authority or resolver", p.GetKind(), p.GetId())
		}
		if p.GetId() == "" || p.GetInstance() == "" || p.GetMaxStalenessMs() < 0 {
			return nil, apierr.BadRequest("a place must have an id, an instance and a staleness bound of at least 0")
		}
		carriers[p.GetCarrier()] = p
	}
	index, err := a.commit(ctx, func(v *state.View) (*statev1.Txn, error) {
		txn := &statev1.Txn{}
		listed := map[string]bool{}
		for _, p := range req.GetPlaces() {
			listed[p.GetId()] = true
			key := state.Key{Type: statev1.Type_TYPE_PLACE, ID: p.GetId()}
			place := &statev1.Place{
				Host: p.GetHost(), ForwardedAddresses: p.GetForwardedAddresses(),
				Id: p.GetId(), Kind: p.GetKind(), Az: p.GetAz(), Address: p.GetAddress(),
				Instance: p.GetInstance(), MaxStalenessMs: p.GetMaxStalenessMs(), Carrier: p.GetCarrier(), VpcPort: p.GetVpcPort(),
				ReadsNetworks: p.GetReadsNetworks(), AdminAddress: p.GetAdminAddress(),
				Ephemeral: p.GetEphemeral(), Group: p.GetGroup(),
			}
			known := v.Get(key)
			if known != nil {
				if known.GetPlace().GetInstance() != p.GetInstance() {
					if err := a.displace(txn, known.GetPlace(), p); err != nil {
						return nil, err
					}
				}
				if proto.Equal(known.GetPlace(), place) {
					continue
				}
			}
			// An instance that returns after its registration has expired no longer needs its retired record.
			if r := v.Get(placeKey(state.RetiredPlace(place))); r.GetPlace().GetInstance() == p.GetInstance() {
				forget(txn, r)
			}
			txn.Guards = append(txn.Guards, &statev1.Guard{Key: key.Proto(), ModifyIndex: known.GetModifyIndex()})
			txn.Puts = append(txn.Puts, state.NewRecord(key, place))
		}
		if req.GetExact() {
			for r := range v.All(statev1.Type_TYPE_PLACE) {
				p := r.GetPlace()
				successor := carriers[p.GetCarrier()]
				if successor == nil || listed[p.GetId()] || (p.GetKind() == "edge") != (successor.GetKind() == "edge") {
					continue
				}
				if p.GetInstance() != successor.GetInstance() {
					if err := a.displace(txn, p, successor); err != nil {
						return nil, err
					}
				}
				forget(txn, r)
			}
		}
		if len(txn.Puts) == 0 && len(txn.Deletes) == 0 {
			return nil, nil
		}
		return txn, nil
	})
	return &adminv1.RegisterPlacesResponse{Index: index}, err
}

// placesOf returns the record of the place (an edge, name server or resolver) with the given ID. If id
// names a process, it returns all places that the process runs. A DNS server process runs several.
func placesOf(v *state.View, id string) (found []*statev1.Record) {
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		if p := r.GetPlace(); p.GetId() == id || p.GetCarrier() == id {
			found = append(found, r)
		}
	}
	return found
}

// RemovePlace unregisters one edge, name server or resolver (a place), or all places of one process, so
// that Wait no longer waits for them. If a removed place connects again, it is refused and must stop
// serving.
func (a *server) RemovePlace(ctx context.Context, req *adminv1.RemovePlaceRequest) (*adminv1.RemovePlaceResponse, error) {
	// Only processes that leave name an instance, and they must not confirm in the operator's place.
	if strings.HasPrefix(req.GetId(), state.UnlistedCarrier) && (!req.GetForce() || req.GetInstance() != "") {
		return nil, apierr.FailedPrecondition(apierr.BadRequest(
			"%s stands for processes of an earlier cluster that may still be serving. "+
				"If you know that none is, run `postern admin places confirm`", req.GetId()))
	}
	// Unless the request has Force, refuse to remove an edge or DNS server that is still serving. Skip the
	// check if the caller is itself an edge or DNS server, because these processes unregister themselves
	// when they stop.
	if own := envelope.Get(ctx, envelope.Role); !req.GetForce() && (own == "" || strings.HasPrefix(own, pki.Name(pki.RoleServer, ""))) {
		if err := a.checkIdle(ctx, req.GetId()); err != nil {
			return nil, err
		}
		if err := a.checkNoLease(ctx, req.GetId()); err != nil {
			return nil, err
		}
	}
	index, err := a.commit(ctx, func(v *state.View) (*statev1.Txn, error) {
		txn := &statev1.Txn{}
		for _, r := range placesOf(v, req.GetId()) {
			if req.GetInstance() == "" || req.GetInstance() == r.GetPlace().GetInstance() {
				forget(txn, r)
			}
		}
		if len(txn.Deletes) == 0 {
			return nil, apierr.NotFound("place %q does not exist", req.GetId())
		}
		if slices.ContainsFunc(placesOf(v, req.GetId()), isEdge) {
			noteLostHits(v, txn, fault.Edge)
		}
		return txn, nil
	})
	return &adminv1.RemovePlaceResponse{Index: index}, err
}

// checkIdle returns an error if the edge or DNS server with the given ID is still running. It waits for a
// new message from that process, because the leader may not have noticed yet that the process has exited.
func (a *server) checkIdle(ctx context.Context, id string) error {
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return err
	}
	going := map[string]bool{}
	for _, r := range placesOf(v, id) {
		going[r.GetPlace().GetId()] = true
	}
	for began := time.Now(); time.Since(began) < idlePatience; {
		places := a.cfg.Places.Places(v)
		at := slices.IndexFunc(places, func(p *adminv1.Place) bool {
			return going[p.GetId()] && p.GetNode() != "" && p.GetState() != "unreachable"
		})
		if at < 0 {
			return nil
		}
		if found := places[at]; found.GetLastContactMs() > began.UnixMilli() {
			all, serving := 0, 0
			for _, p := range places {
				if p.GetKind() != found.GetKind() {
					continue
				}
				all++
				if !going[p.GetId()] && p.GetNode() != "" {
					serving++
				}
			}
			return apierr.FailedPrecondition(apierr.BadRequest(
				"%s %s is serving, and would stop at once: %d of %d places of this kind would be left. Stop its process first, or repeat the command with --force",
				found.GetKind(), found.GetId(), serving, all))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
	return nil
}
