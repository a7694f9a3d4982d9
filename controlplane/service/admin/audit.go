package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"time"

	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	maxAuditPage = 1000
	maxAuditWait = 30 * time.Second
)

// note writes an audit event for a change of the cluster's membership. Such a change writes no record, so
// it would otherwise have no event. If writing the event fails, note only logs the error.
func (a *server) note(ctx context.Context) {
	txn := &statev1.Txn{}
	txn.Audit = service.AuditEventFor(ctx, a.cfg.Config, a.cfg.Cluster.StaleView(), txn)
	if _, err := a.cfg.Cluster.Propose(context.WithoutCancel(ctx), txn); err != nil {
		a.cfg.Logger.Error("can't write the audit event of a membership change",
			"operation", txn.Audit.GetOperation(), "principal", txn.Audit.GetPrincipal(), "error", err)
	}
}

var auditID = pattern.Lazy(`^[0-9]{20}\.[0-9]{6}$`)

// ListAuditEvents lists audit events in commit order, after a cursor. It can wait
// for the next event if there is none yet.
func (a *server) ListAuditEvents(ctx context.Context, req *adminv1.ListAuditEventsRequest) (*adminv1.ListAuditEventsResponse, error) {
	wait := time.Duration(req.GetWaitMs()) * time.Millisecond
	switch {
	case req.GetAfter() != "" && !auditID().MatchString(req.GetAfter()):
		return nil, apierr.BadRequest("Invalid after %.64q: must be the id of an event", req.GetAfter())
	case req.GetLimit() > maxAuditPage:
		return nil, apierr.BadRequest("Invalid limit %d: must be at most %d", req.GetLimit(), maxAuditPage)
	case req.GetWaitMs() < 0 || req.GetWaitMs() > maxAuditWait.Milliseconds():
		return nil, apierr.BadRequest("Invalid wait %d ms: must be at most %v", req.GetWaitMs(), maxAuditWait)
	}
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		answer := auditPage(v, req)
		if tenant := a.tenantOf(ctx); tenant != "" && len(answer.Events) > 0 {
			return visibleEvents(answer, tenant), nil
		}
		if len(answer.Events) > 0 || wait == 0 {
			return answer, nil
		}
		next, err := a.cfg.Cluster.WaitIndex(waiting, v.Index()+1)
		switch {
		case ctx.Err() != nil:
			return nil, status.FromContextError(ctx.Err()).Err()
		case waiting.Err() != nil:
			return answer, nil
		case err != nil:
			return nil, err
		}
		v = next
		if err := service.CheckAccessKey(ctx, a.cfg.Config, v); err != nil {
			return nil, err
		}
	}
}

func auditPage(v *state.View, req *adminv1.ListAuditEventsRequest) *adminv1.ListAuditEventsResponse {
	limit := int(req.GetLimit())
	limit = cmp.Or(limit, maxAuditPage)
	answer := &adminv1.ListAuditEventsResponse{}
	after := req.GetAfter()
	if req.GetNewest() {
		after = max(after, v.AuditIDBeforeNewest(limit))
	}
	for r := range v.RecordsAfter(state.Key{Type: statev1.Type_TYPE_AUDIT_EVENT, ID: after}) {
		if r.GetAuditEvent().GetTimeUnixNano() < req.GetSinceUnixNano() {
			continue
		}
		if len(answer.Events) == limit {
			answer.More = true
			break
		}
		answer.Events = append(answer.Events, auditAnswer(r))
	}
	return answer
}

func auditAnswer(r *statev1.Record) *adminv1.AuditEvent {
	e := r.GetAuditEvent()
	answer := &adminv1.AuditEvent{
		Id: r.GetKey().GetId(), Index: r.GetCreateIndex(), TimeUnixNano: e.GetTimeUnixNano(), Operation: e.GetOperation(),
		Account: e.GetAccount(), Region: e.GetRegion(), Principal: e.GetPrincipal(), AccessKeyId: e.GetAccessKeyId(),
		Source: e.GetSource(), UserAgent: e.GetUserAgent(), RequestId: e.GetRequestId(), MoreChanges: e.GetMore(), Wipe: e.GetWipe(),
	}
	for _, c := range e.GetChanges() {
		k := c.GetKey()
		answer.Changes = append(answer.Changes, &adminv1.AuditChange{
			Type: state.TypeName(k.GetType()), Account: k.GetAccount(), Region: k.GetRegion(), Id: k.GetId(),
			Before: hex.EncodeToString(c.GetBefore()), After: hex.EncodeToString(c.GetAfter()),
		})
	}
	return answer
}
