package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/cause"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	dnszone "github.com/posternhq/postern/dnsprop/zone"
	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// maxTraced and maxTracedBytes limit the number and the total size of the DNS changes in one response.
const (
	maxTraced      = 1000
	maxTracedBytes = 2 << 20
)

// ListDnsChanges returns the propagation status of the most recent DNS changes, in chronological order.
func (a *server) ListDnsChanges(ctx context.Context, req *adminv1.ListDnsChangesRequest) (*adminv1.ListDnsChangesResponse, error) {
	answer, _, err := a.listChanges(ctx, req)
	return answer, err
}

// listChanges implements ListDnsChanges. It also returns the IDs of the spent changes, which are changes
// that no name server will use again.
func (a *server) listChanges(
	ctx context.Context, req *adminv1.ListDnsChangesRequest,
) (*adminv1.ListDnsChangesResponse, map[string]bool, error) {
	if req.GetLimit() > maxTraced {
		return nil, nil, apierr.BadRequest("Invalid limit %d: must be at most %d", req.GetLimit(), maxTraced)
	}
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, nil, err
	}
	subject, err := a.resolveSubject(v, service.CallerOf(ctx), req.GetSubject())
	if err != nil {
		return nil, nil, err
	}
	clock := propagation.ClockOf(v.Settings().GetDnsClock())
	now := clock.Now(a.cfg.Now())
	type placed struct {
		at     string
		record *statev1.Record
	}
	var found []placed
	for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
		at := fmt.Sprintf("%020d.%s", r.GetCreateIndex(), r.GetKey().GetId())
		ofIndex := req.GetIndex() == 0 || req.GetIndex() == r.GetCreateIndex()
		if ofIndex && concerns(r.GetDnsChange(), subject) && (req.GetBefore() == "" || at < req.GetBefore()) {
			found = append(found, placed{at, r})
		}
	}
	slices.SortFunc(found, func(a, b placed) int { return strings.Compare(b.at, a.at) })
	answer, spent := &adminv1.ListDnsChangesResponse{}, map[string]bool{}
	var reordered []*statev1.DnsChange
	size := 0
	for i, f := range found {
		s := changeStatus(f.record, clock, now)
		if size += proto.Size(s); i > 0 && (i == int(cmp.Or(req.GetLimit(), maxTraced)) || size > maxTracedBytes) {
			answer.NextBefore = found[i-1].at
			break
		}
		answer.Changes = append(answer.Changes, s)
		switch change := f.record.GetDnsChange(); {
		case change.GetSpent():
			spent[change.GetId()] = true
		case change.GetReorderedAt() != 0 && !propagation.IsSettledEverywhere(change, now):
			reordered = append(reordered, change)
		}
	}
	slices.Reverse(answer.Changes)
	markOvertaken(v, answer.Changes, reordered, now)
	answer.Rejections = a.markRejected(ctx, answer.Changes)
	return answer, spent, nil
}

func changeStatus(r *statev1.Record, clock propagation.Clock, now time.Time) *adminv1.DnsChangeStatus {
	change := r.GetDnsChange()
	s := &adminv1.DnsChangeStatus{
		Id: change.GetId(), Subject: change.GetSubject(), Index: r.GetCreateIndex(), Status: "PENDING",
		SubmittedAtUnixNano: change.GetSubmittedAt(), Attempts: uint32(len(change.GetAttempts())),
	}
	for _, record := range change.GetRecords() {
		s.Names = append(s.Names, record.GetName())
		if record.GetAfter() == nil {
			s.Removed = append(s.Removed, record.GetName())
		}
	}
	if insync, ok := propagation.InSyncAt(change); change.GetSpent() || ok && !insync.After(now) {
		s.Status = "INSYNC"
	}
	for authority := range propagation.Authorities {
		i := &adminv1.AuthorityInstant{Place: propagation.AuthorityName(authority)}
		if instant, ok := propagation.VisibleAt(change, authority); ok {
			i.DnsUnixNano, i.Visible = instant.UnixNano(), !instant.After(now)
			if wall, ok := clock.WallTimeOf(instant); ok {
				i.WallUnixNano = wall.UnixNano()
			}
		} else {
			i.Lost = true
		}
		s.Instants = append(s.Instants, i)
	}
	return s
}

// markOvertaken marks, in statuses, the name servers on which an older DNS change arrived late and replaced
// a newer change. To find those servers, it rebuilds the zones from all changes to the same names.
func markOvertaken(v *state.View, statuses []*adminv1.DnsChangeStatus, reordered []*statev1.DnsChange, now time.Time) {
	if len(reordered) == 0 {
		return
	}
	names := map[string]bool{}
	for _, change := range reordered {
		for _, record := range change.GetRecords() {
			names[record.GetName()] = true
		}
	}
	regions := map[string]bool{}
	var changes []*dnszone.Change
	for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
		d := r.GetDnsChange()
		if !slices.ContainsFunc(d.GetRecords(), func(record *statev1.RecordChange) bool { return names[record.GetName()] }) {
			continue
		}
		regions[d.GetRegion()] = true
		if c, err := dnszone.NewChange(&dnsv1.Change{Change: d, Index: r.GetCreateIndex()}); err == nil {
			changes = append(changes, c)
		}
	}
	edit := new(dnszone.Set).Edit(slices.Collect(maps.Keys(regions)))
	byID := map[string]*dnszone.Change{}
	for _, c := range changes {
		if _, ok := edit.Holds(c); ok {
			edit.Put(c)
			byID[c.ID] = c
		}
	}
	set := edit.Set(now.UnixNano())
	for _, s := range statuses {
		c := byID[s.GetId()]
		for authority, i := range s.GetInstants() {
			i.Overtaken = c != nil && i.GetVisible() && !set.Shows(c, authority, now.UnixNano())
		}
	}
}

func concerns(change *statev1.DnsChange, subject string) bool {
	if subject == "" || change.GetSubject() == subject || change.GetId() == strings.TrimPrefix(subject, "/change/") {
		return true
	}
	name := lookup.CanonicalName(subject)
	return slices.ContainsFunc(change.GetRecords(), func(r *statev1.RecordChange) bool {
		return r.GetName() == name || strings.Contains(r.GetName(), strings.ToLower(subject))
	})
}

// ExplainName asks the DNS servers how each of their name servers and resolvers answers a query for a name. If a place
// has no answer, it adds the causes that the configuration shows.
func (a *server) ExplainName(ctx context.Context, req *adminv1.ExplainNameRequest) (*adminv1.ExplainNameResponse, error) {
	answer, err := a.explainDestination(ctx, req.GetQuestion())
	if err != nil {
		return nil, err
	}
	finder := cause.Finder{View: a.cfg.Cluster.StaleView()}
	for _, server := range answer.GetServers() {
		e := server.GetExplanation()
		for _, p := range e.GetPlaces() {
			if !slices.ContainsFunc(p.GetOutcomes(), isNegative) {
				continue
			}
			for _, c := range finder.Name(e.GetName(), vpcInPlace().FindString(p.GetPlace())) {
				if !slices.Contains(answer.Causes, c) {
					answer.Causes = append(answer.Causes, c)
				}
			}
		}
	}
	return answer, nil
}

// vpcInPlace finds the VPC in the ID of a VPC's resolver.
var vpcInPlace = pattern.Lazy(`vpc-[0-9a-f]+`)

// isNegative reports whether an answer says that the name does not exist.
func isNegative(o *dnsv1.Outcome) bool { return o.GetResult().GetRcode() == "NXDOMAIN" }

// maxFollowed is the maximum number of DNS changes whose progress FollowDnsChanges requests from the DNS
// servers in one call.
const maxFollowed = 32

// FollowDnsChanges is like ListDnsChanges, but adds the state of the DNS servers' caches. It asks the
// servers about a limited number of changes, taking pending changes first and then the newest.
func (a *server) FollowDnsChanges(ctx context.Context, req *adminv1.FollowDnsChangesRequest) (*adminv1.FollowDnsChangesResponse, error) {
	tenant := a.tenantOf(ctx)
	list, spent, err := a.listChanges(ctx, &adminv1.ListDnsChangesRequest{Subject: req.GetSubject(), Index: req.GetIndex()})
	if tenant != "" && lookup.IsNotFound(err) {
		// The error would reveal which names exist in other accounts.
		return &adminv1.FollowDnsChangesResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	answer := &adminv1.FollowDnsChangesResponse{Changes: list.GetChanges(), Rejections: list.GetRejections()}
	if tenant != "" {
		answer.Changes = visibleChanges(a.cfg.Cluster.StaleView(), answer.GetChanges(), tenant)
		answer.Rejections = nil
	}
	newest := slices.Clone(answer.GetChanges())
	slices.SortFunc(newest, func(a, b *adminv1.DnsChangeStatus) int {
		// Sort by descending status, which puts REJECTED changes first, then PENDING, then INSYNC. Within a
		// status, the newest change comes first.
		return cmp.Or(cmp.Compare(b.GetStatus(), a.GetStatus()), cmp.Compare(b.GetIndex(), a.GetIndex()))
	})
	question := &dnsv1.ProgressQuestion{}
	for _, change := range newest[:min(len(newest), maxFollowed)] {
		question.Changes = append(question.Changes, change.GetId())
	}
	if len(question.Changes) == 0 {
		return answer, nil
	}
	asked, err := a.cfg.Questions.Ask(ctx, syncv1.Domain_DOMAIN_DNS, &syncv1.Query{Question: &syncv1.Query_Progress{Progress: question}})
	if err != nil {
		return nil, err
	}
	heard := map[string]bool{}
	for _, r := range asked.Replies {
		if p := r.GetAnswer().GetProgress(); p != nil && !heard[r.GetCarrier()] {
			heard[r.GetCarrier()] = true
			// Omit the DNS changes that this DNS server no longer tracks. It forgets a change once no name
			// server will use the change again and no cache holds an older answer.
			p.Changes = slices.DeleteFunc(p.GetChanges(), func(c *dnsv1.ChangeProgress) bool {
				return len(c.GetPlaces()) == 0 && spent[c.GetChange()]
			})
			if tenant != "" {
				hideForeignResolvers(a.cfg.Cluster.StaleView(), p, tenant)
			}
			answer.Servers = append(answer.Servers, &adminv1.NameServerProgress{Id: r.GetCarrier(), Progress: p})
		}
	}
	if tenant == "" {
		answer.Unreached = ask.UnreachedServers(a.cfg.Cluster.StaleView(), asked, heard)
	}
	slices.SortFunc(answer.Servers, func(a, b *adminv1.NameServerProgress) int { return cmp.Compare(a.GetId(), b.GetId()) })
	return answer, nil
}
