package admin

import (
	"context"
	"strings"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// markRejected sets the status REJECTED on each DNS change that a name server or resolver has rejected. It
// returns the rejections of those changes and of all other DNS resources. This step is needed because a
// change's status is otherwise computed from its propagation schedule, which does not show whether the
// servers accepted the change.
func (a *server) markRejected(ctx context.Context, changes []*adminv1.DnsChangeStatus) []*adminv1.Rejection {
	status, err := a.Status(ctx, &adminv1.StatusRequest{})
	if err != nil {
		// Rejections come from the cluster's status. If it is unavailable, report none.
		return nil
	}
	byID := map[string]*adminv1.DnsChangeStatus{}
	for _, change := range changes {
		byID[change.GetId()] = change
	}
	var all []*adminv1.Rejection
	for _, p := range status.GetPlaces() {
		if p.GetKind() == "edge" {
			continue
		}
		for _, r := range p.GetRejections() {
			if id, is := strings.CutPrefix(r.GetResource(), "change/"); is {
				if byID[id] == nil {
					continue
				}
				byID[id].Status = "REJECTED"
			}
			all = append(all, r)
		}
	}
	return all
}
