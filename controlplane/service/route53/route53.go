// Package route53 implements Amazon Route 53: public and private hosted zones, their record sets and tags,
// health checks, and the status of changes.
//
// Each write inside a zone requires the zone's record to be unchanged and rewrites it, so concurrent writes
// to one zone conflict. The server is safe for concurrent use. It answers no DNS queries: it writes changes
// through package dnschange, and the name servers apply them.
package route53

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/zone"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// server implements Route 53, which is global: its records belong to an account
// but to no region. Errors use AWS's wording where it is known.
type server struct {
	route53v1.UnimplementedRoute53Server
	cfg     service.Config
	changes *dnschange.Ledger
	// interfaces, observe and explain may be nil.
	interfaces service.Interfaces
	observe    Observer
	explain    Explainer
	// tests counts the calls of TestDNSAnswer, so that each draws anew.
	tests atomic.Uint64
}

// Observer returns the latest observations of the health check with an ID.
type Observer func(ctx context.Context, id string) ([]*route53v1.HealthCheckObservation, error)

// Option connects the service to another part of the cluster.
type Option func(*server)

// WithInterfaces lets the service create the network interfaces of health check sources.
func WithInterfaces(interfaces service.Interfaces) Option {
	return func(s *server) { s.interfaces = interfaces }
}

// WithObserver lets the service report the status of health checks.
func WithObserver(observe Observer) Option {
	return func(s *server) { s.observe = observe }
}

// New returns the Route 53 service.
func New(cfg service.Config, options ...Option) route53v1.Route53Server {
	cfg = cfg.WithDefaults()
	s := &server{cfg: cfg, changes: dnschange.NewLedger(cfg)}
	for _, apply := range options {
		apply(s)
	}
	return s
}

// global returns the state key for a record in the caller's account. The key has no region, because Route
// 53 is a global service.
func global(c service.Caller, t statev1.Type, id string) state.Key {
	return state.Key{Type: t, Account: c.Account, ID: id}
}

// GetChange reports whether all name servers serve a change. It can be called in any region, but only by
// the account that owns the change.
func (s *server) GetChange(ctx context.Context, req *route53v1.GetChangeRequest) (*route53v1.GetChangeResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	id := bareID(req.GetId(), "change")
	change := v.Get(state.Key{Type: statev1.Type_TYPE_DNS_CHANGE, ID: id}).GetDnsChange()
	if change == nil || change.GetAccount() != service.CallerOf(ctx).Account {
		return nil, apierr.New(apierr.KindNotFound, "NoSuchChange", "Could not find resource with ID: /change/%s", id)
	}
	return &route53v1.GetChangeResponse{ChangeInfo: changeInfo(s.cfg, v, change)}, nil
}

// bareID removes the prefix of an id, such as "/hostedzone/", which Route 53
// returns and accepts.
func bareID(id, kind string) string {
	return strings.TrimPrefix(strings.TrimPrefix(id, "/"), kind+"/")
}

func changeInfo(cfg service.Config, v *state.View, change *statev1.DnsChange) *route53v1.ChangeInfo {
	status := "PENDING"
	if insync, ok := propagation.InSyncAt(change); change.GetSpent() || ok && !insync.After(dnschange.Now(cfg, v)) {
		status = "INSYNC"
	}
	info := &route53v1.ChangeInfo{
		Id:          new("/change/" + change.GetId()),
		Status:      new(status),
		SubmittedAt: new(service.FormatTimestamp(time.Unix(0, change.GetSubmittedAt()))),
	}
	if change.GetComment() != "" {
		info.Comment = new(change.GetComment())
	}
	return info
}

// zoneChange returns the DNS change that a write to a user's zone causes.
func (s *server) zoneChange(
	v *state.View, c service.Caller, z *statev1.HostedZone, comment string, records []*statev1.RecordChange,
) *statev1.DnsChange {
	change := s.changes.OfRecords(v, records)
	change.Zone = &statev1.ZoneRef{Id: z.GetId(), Name: z.GetName(), Private: z.GetPrivate()}
	change.Comment = comment
	change.Subject = z.GetId()
	change.Account = c.Account
	return change
}

// usable validates a DNS change with the same code that the DNS servers use to read it. This must happen
// before the commit: the servers would drop the whole batch of an invalid change, yet its status would
// still become INSYNC.
func usable(change *statev1.DnsChange) error {
	if _, err := zone.NewChange(&dnsv1.Change{Change: change, Index: 1}); err != nil {
		return invalidBatch([]string{"Invalid Resource Record: " + err.Error()})
	}
	return nil
}

func invalidInput(format string, args ...any) error {
	return apierr.New(apierr.KindInvalid, "InvalidInput", format, args...)
}
