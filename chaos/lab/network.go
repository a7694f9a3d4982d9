package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/requestfeed"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// pathRecordTypes lists the types of the records that decide whether a request arrives at an edge.
var pathRecordTypes = []string{
	"vpc", "subnet", "network-interface", "security-group", "network-acl", "prefix-list", "route-table", "vpc-endpoint",
	"vpc-peering-connection", "transit-gateway", "transit-gateway-attachment", "transit-gateway-route-table",
	"internet-gateway", "nat-gateway", "vpn-gateway", "vpc-block-public-access-options", "vpc-block-public-access-exclusion",
	"dhcp-options", "hosted-zone", "rrset", "resolver-endpoint", "resolver-rule", "resolver-rule-association",
	"load-balancer", "target-group", "domain-name", "acm-certificate",
}

// RecordPathChanges records the user's writes during the run that can stop requests on their way to the edges. Such a
// write is a fault that the experiment does not declare, and whose errors no edge reports.
func (l *Lab) RecordPathChanges(ctx context.Context) {
	epoch := l.recorder.Epoch()
	events, err := l.auditEventsSince(ctx, epoch)
	if err != nil {
		why := "no node returned its audit log, which shows changes of the network"
		l.recorder.Add(history.Line{Kind: history.Unseen, Return: l.recorder.Now(), Value: why})
	}
	for _, e := range events {
		if changesPath(e) {
			at := time.Unix(0, e.GetTimeUnixNano()).Sub(epoch).Microseconds()
			l.recorder.Add(history.Line{Kind: history.PathChange, Key: e.GetOperation(), Call: at, Return: at, Version: e.GetIndex()})
		}
	}
}

// changesPath reports whether a write of the user can affect whether requests arrive at an edge.
func changesPath(e *adminv1.AuditEvent) bool {
	operation := e.GetOperation()
	byPostern := operation == "" || strings.HasPrefix(operation, "postern:") || strings.HasPrefix(e.GetUserAgent(), requestfeed.LoadAgent)
	if byPostern || strings.HasSuffix(operation, "Tags") {
		return false
	}
	return slices.ContainsFunc(e.GetChanges(), func(c *adminv1.AuditChange) bool { return slices.Contains(pathRecordTypes, c.GetType()) })
}

// auditEventsSince reads the audit log from the first node that responds.
func (l *Lab) auditEventsSince(ctx context.Context, since time.Time) ([]*adminv1.AuditEvent, error) {
	failures := errors.New("no node responded")
	for _, m := range l.Members() {
		if m.API == "" {
			continue
		}
		events, err := fetchAuditEvents(ctx, m.API, since)
		if err == nil {
			return events, nil
		}
		failures = errors.Join(failures, fmt.Errorf("%s: %w", m.Name, err))
	}
	return nil, failures
}

func fetchAuditEvents(ctx context.Context, address string, since time.Time) ([]*adminv1.AuditEvent, error) {
	conn, err := channel.ToCluster("passthrough:///"+address, insecure.NewCredentials())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	request := &adminv1.ListAuditEventsRequest{SinceUnixNano: since.UnixNano()}
	var events []*adminv1.AuditEvent
	for {
		call, cancel := context.WithTimeout(ctx, inspectTimeout)
		page, err := adminv1.NewAdminClient(conn).ListAuditEvents(call, request)
		cancel()
		if err != nil {
			return nil, err
		}
		events = append(events, page.GetEvents()...)
		if !page.GetMore() {
			return events, nil
		}
		request.After = events[len(events)-1].GetId()
	}
}
