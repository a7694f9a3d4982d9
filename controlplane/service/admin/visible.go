package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// scope returns the resources of a View that a caller may use.
func (a *server) scope(v *state.View, c service.Caller) lookup.Scope {
	return lookup.Scope{View: v, Caller: c, Config: a.cfg.Config}
}

// tenantOf returns the account of an authenticated caller outside the operator's account. It returns "" for any other
// caller, who may see everything. That includes a request without a principal: another node has forwarded the request,
// and that node filters the response.
func (a *server) tenantOf(ctx context.Context) string {
	if !a.cfg.Guarded || envelope.Get(ctx, envelope.Principal) == "" {
		return ""
	}
	if account := service.CallerOf(ctx).Account; account != identity.Operator(a.cfg.Cluster.StaleView()) {
		return account
	}
	return ""
}

// visibleStatus returns the part of a status that a client needs to send requests to every place.
func visibleStatus(full *adminv1.StatusResponse) *adminv1.StatusResponse {
	visible := &adminv1.StatusResponse{}
	for _, p := range full.GetPlaces() {
		place := &adminv1.Place{Id: p.GetId(), Kind: p.GetKind(), Az: p.GetAz(), Address: p.GetAddress(), VpcPort: p.GetVpcPort()}
		place.Host = p.GetHost()
		place.ForwardedAddresses = p.GetForwardedAddresses()
		visible.Places = append(visible.Places, place)
	}
	return visible
}

// visibleEvents returns what a page of audit events says about the writes of an account to its own records.
func visibleEvents(full *adminv1.ListAuditEventsResponse, account string) *adminv1.ListAuditEventsResponse {
	visible := &adminv1.ListAuditEventsResponse{More: full.GetMore()}
	for _, e := range full.GetEvents() {
		visible.NextAfter = e.GetId()
		if e.GetAccount() != account {
			continue
		}
		event := &adminv1.AuditEvent{
			Id:           e.GetId(),
			Index:        e.GetIndex(),
			TimeUnixNano: e.GetTimeUnixNano(),
			Operation:    e.GetOperation(),
			Account:      e.GetAccount(),
			Region:       e.GetRegion(),
			MoreChanges:  e.GetMoreChanges(),
		}
		for _, c := range e.GetChanges() {
			change := &adminv1.AuditChange{Type: c.GetType()}
			if c.GetAccount() == account || c.GetType() == state.TypeName(statev1.Type_TYPE_DNS_CHANGE) {
				change.Id = c.GetId()
			}
			event.Changes = append(event.Changes, change)
		}
		visible.Events = append(visible.Events, event)
	}
	return visible
}

// visibleChanges returns the DNS changes that an account has made. The audit log names that account. A version can hold
// the writes of several accounts, and an event may not list all of its changes. Such a change is visible only if no
// other account has written in its version.
func visibleChanges(v *state.View, changes []*adminv1.DnsChangeStatus, account string) []*adminv1.DnsChangeStatus {
	return slices.DeleteFunc(changes, func(change *adminv1.DnsChangeStatus) bool {
		var writers []string
		for r := range v.RecordsAfter(state.Key{Type: statev1.Type_TYPE_AUDIT_EVENT, ID: fmt.Sprintf("%020d", change.GetIndex())}) {
			if r.GetCreateIndex() != change.GetIndex() {
				break
			}
			event := auditAnswer(r)
			if slices.ContainsFunc(event.GetChanges(), func(c *adminv1.AuditChange) bool { return c.GetId() == change.GetId() }) {
				return event.GetAccount() != account
			}
			writers = appendNew(writers, event.GetAccount())
		}
		return !slices.Equal(writers, []string{account})
	})
}

// hideForeignResolvers removes the resolvers of other accounts' VPCs from the progress of DNS changes.
func hideForeignResolvers(v *state.View, progress *dnsv1.Progress, account string) {
	for _, change := range progress.GetChanges() {
		change.Places = slices.DeleteFunc(change.GetPlaces(), func(p *dnsv1.PlaceProgress) bool {
			// A VPC's resolver has a name such as dns1-vpc-0a1b/us-west-2a.
			resolver, _, inVPC := strings.Cut(p.GetPlace(), "/")
			if !inVPC {
				return false
			}
			vpc := resolver[max(strings.LastIndex(resolver, "vpc-"), 0):]
			return v.Find(statev1.Type_TYPE_VPC, "", vpc).GetKey().GetAccount() != account
		})
	}
}
