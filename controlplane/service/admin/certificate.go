package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// ListCertificates asks all processes of the cluster for their certificates.
func (a *server) ListCertificates(ctx context.Context, _ *adminv1.ListCertificatesRequest) (*adminv1.ListCertificatesResponse, error) {
	all, err := a.cfg.Membership.Certificates(ctx)
	if err != nil {
		return nil, err
	}
	for _, asked := range []struct {
		domain syncv1.Domain
		role   pki.Role
		// kinds lists the kinds under which a process with this role registers: edge, authority (name
		// server) or resolver.
		kinds []string
	}{
		{syncv1.Domain_DOMAIN_EDGE, pki.RoleEdge, []string{"edge"}},
		{syncv1.Domain_DOMAIN_DNS, pki.RoleDNS, []string{"authority", "resolver"}},
	} {
		found, err := a.cfg.Questions.Ask(ctx, asked.domain, &syncv1.Query{
			Question: &syncv1.Query_Certificates{Certificates: &syncv1.CertificateQuestion{}},
		})
		if err != nil {
			return nil, err
		}
		held := map[string][]*syncv1.Certificate{}
		for _, r := range found.Replies {
			if list := r.GetAnswer().GetCertificates().GetCertificates(); len(list) > 0 {
				held[r.GetCarrier()] = list
			}
		}
		missed := map[string]string{}
		for _, kind := range asked.kinds {
			maps.Copy(missed, a.unreached(found, kind, func(carrier string) bool { return held[carrier] != nil }))
		}
		for _, id := range slices.Sorted(maps.Keys(held)) {
			all = append(all, &adminv1.HeldCertificates{Role: string(asked.role), Id: id, Certificates: held[id]})
		}
		for _, id := range slices.Sorted(maps.Keys(missed)) {
			all = append(all, &adminv1.HeldCertificates{Role: string(asked.role), Id: id, Unanswered: missed[id]})
		}
	}
	return &adminv1.ListCertificatesResponse{Holders: all}, nil
}

// RevokeCertificate unregisters an edge, a DNS server or a group and, in the same commit, makes nodes refuse the
// certificates that were issued to it so far.
func (a *server) RevokeCertificate(ctx context.Context, req *adminv1.RevokeCertificateRequest) (*adminv1.RevokeCertificateResponse, error) {
	if role := pki.Role(req.GetRole()); role != pki.RoleEdge && role != pki.RoleDNS || req.GetId() == "" {
		return nil, apierr.BadRequest(
			"Invalid role %q: must be edge or dns, with the id of the process. A node has the key of the CA: remove it by `postern admin peers remove`, then replace the CA by `postern admin rotate-ca`",
			req.GetRole())
	}
	var places []string
	var at int64
	index, err := a.commit(ctx, func(v *state.View) (*statev1.Txn, error) {
		after := proto.CloneOf(v.Settings())
		if after.Revoked == nil {
			after.Revoked = map[string]int64{}
		}
		at = a.cfg.Now().Unix()
		after.Revoked[req.GetRole()+"/"+req.GetId()] = at
		txn := putSettings(v, after)
		places = nil
		for r := range v.All(statev1.Type_TYPE_PLACE) {
			p := r.GetPlace()
			if (p.GetKind() == "edge") != (req.GetRole() == string(pki.RoleEdge)) {
				continue
			}
			holder := cmp.Or(p.GetGroup(), p.GetCarrier())
			if p.GetCarrier() == req.GetId() && holder != req.GetId() {
				return nil, apierr.BadRequest(
					"%s %s uses the credential of the group %s, which works under any id. Move the other processes to a new group "+
						"(`postern admin keys renew --group NAME`), then run `postern admin revoke %s %s`",
					req.GetRole(), req.GetId(), holder, req.GetRole(), holder)
			}
			if holder != req.GetId() || state.IsRetired(p) && p.GetEphemeral() {
				continue
			}
			forget(txn, r)
			places = append(places, p.GetId())
			if a.mayHoldLease(p) {
				// The process may never learn of the revocation, so waits must cover the rest of its lease.
				retire(txn, p)
			}
		}
		return txn, nil
	})
	if err != nil {
		return nil, err
	}
	// Certificate times have a resolution of one second. Wait for the next second, so that a certificate
	// issued after this response is newer than the revocation.
	select {
	case <-ctx.Done():
	case <-time.After(time.Unix(at+1, 0).Sub(a.cfg.Now())):
	}
	return &adminv1.RevokeCertificateResponse{Index: index, Places: places}, nil
}
