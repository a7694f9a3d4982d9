package load

import (
	"context"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/history"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// recordForeignWrites reads the audit log and records the writes that other users of the cluster have made since the
// previous call. The first call only finds the starting point in the log.
func (o *observer) recordForeignWrites(ctx context.Context) {
	if !o.Shared {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, m := range nodesOf(o.Members()) {
		for {
			first := o.lastAuditID == ""
			req := &adminv1.ListAuditEventsRequest{After: o.lastAuditID}
			if first {
				req.Newest, req.Limit = true, 1
			}
			answer, err := o.adminClient(m).ListAuditEvents(ctx, req)
			if err != nil {
				// Try the next node. All nodes have the same audit events, so any one of them will do.
				break
			}
			for _, e := range answer.GetEvents() {
				o.lastAuditID = e.GetId()
				// Ignore calls of Postern's own services, which the experiment makes to inject faults, and
				// events without an operation, which come from the nodes themselves.
				// gRPC appends its own name to the user agent.
				agent, _, _ := strings.Cut(e.GetUserAgent(), " ")
				own := agent == UserAgent(o.Record) || e.GetOperation() == "" || strings.HasPrefix(e.GetOperation(), "postern:")
				if !first && !own {
					o.Record.AddEvent(history.Line{
						Kind:    history.Others,
						Client:  e.GetPrincipal(),
						Key:     e.GetOperation(),
						Version: e.GetIndex(),
					})
				}
			}
			if first || !answer.GetMore() {
				return
			}
		}
	}
}
