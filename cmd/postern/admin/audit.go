package admin

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dnsprop/resolver"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type auditCmd struct {
	cli.Client
	Since  string `help:"Show only writes since this time, such as 2026-01-02T15:04:05Z, or within this period, such as 15m or 1d." placeholder:"TIME"`
	Follow bool   `help:"Keep printing new writes until interrupted."`
}

// Help is shown by `postern admin audit --help`.
func (auditCmd) Help() string {
	return `Prints the time, version, operation, caller and changed records of each write. With -o json each write is one line, which also
has the source address and the SHA-256 of each record before and after. The cluster keeps the last 10,000 writes.

Examples:
  postern admin audit --since 15m
  postern admin audit --follow -o json | jq -r 'select(.operation | startswith("apigateway:"))'`
}

// auditFollow is how long one request of --follow may wait for new events.
const auditFollow = 20 * time.Second

type auditJSON struct {
	ID          string            `json:"id"`
	Index       uint64            `json:"index"`
	Time        string            `json:"time"`
	Operation   string            `json:"operation"`
	Account     string            `json:"account,omitempty"`
	Region      string            `json:"region,omitempty"`
	Principal   string            `json:"principal"`
	AccessKeyID string            `json:"access_key_id,omitempty"`
	Source      string            `json:"source,omitempty"`
	UserAgent   string            `json:"user_agent,omitempty"`
	RequestID   string            `json:"request_id,omitempty"`
	Wipe        bool              `json:"wipe,omitempty"`
	Changes     []auditChangeJSON `json:"changes"`
	MoreChanges uint32            `json:"more_changes,omitempty"`
}

type auditChangeJSON struct {
	Type    string `json:"type"`
	Account string `json:"account,omitempty"`
	Region  string `json:"region,omitempty"`
	ID      string `json:"id"`
	Before  string `json:"before_sha256,omitempty"`
	After   string `json:"after_sha256,omitempty"`
}

func (c *auditCmd) Run(ctx context.Context, g *cli.Globals) error {
	since, err := sinceTime(c.Since, time.Now())
	if err != nil {
		return cli.Usagef("--since %w", err)
	}
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	req := &adminv1.ListAuditEventsRequest{}
	if !since.IsZero() {
		req.SinceUnixNano = since.UnixNano()
	}
	first := true
	for {
		answer, err := client.ListAuditEvents(ctx, req)
		if err != nil {
			if c.Follow && ctx.Err() != nil {
				// The user interrupted --follow.
				return nil
			}
			return err
		}
		c.print(g, answer.GetEvents(), first)
		first = first && len(answer.GetEvents()) == 0
		if n := len(answer.GetEvents()); n > 0 {
			req.After = answer.GetEvents()[n-1].GetId()
		}
		if answer.GetMore() {
			continue
		}
		if !c.Follow {
			return nil
		}
		req.WaitMs = auditFollow.Milliseconds()
	}
}

// sinceTime parses a point in time, or how long ago it was. Empty text means
// the zero time.
func sinceTime(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if d, err := resolver.ParseDuration(text); err == nil {
		return now.Add(-d), nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return t, fmt.Errorf("%q: must be a time such as 2026-01-02T15:04:05Z, or a duration up to 365d, such as 15m or 1d", text)
	}
	return t, nil
}

func (c *auditCmd) print(g *cli.Globals, events []*adminv1.AuditEvent, first bool) {
	if g.Output == "json" {
		for _, e := range events {
			cli.JSON(g.Stdout, auditEventJSON(e))
		}
		return
	}
	for _, e := range events {
		// Use fixed widths instead of a table, because the later rows of --follow are not known yet.
		if first {
			cli.Fprintf(g.Stdout, "%-30s  %-8s  %-38s  %s\n", "TIME", "VERSION", "OPERATION", "CALLER: CHANGES")
			first = false
		}
		cli.Fprintf(g.Stdout, "%-30s  %-8s  %-38s  %s: %s\n",
			cli.Timestamp(time.Unix(0, e.GetTimeUnixNano())), strconv.FormatUint(e.GetIndex(), 10), e.GetOperation(),
			e.GetPrincipal(), changesText(e))
	}
}

// changesText lists the first few records that an audit event changed.
func changesText(e *adminv1.AuditEvent) string {
	const shown = 4
	var names []string
	if e.GetWipe() {
		names = append(names, "all records deleted")
	}
	more := int(e.GetMoreChanges())
	for i, change := range e.GetChanges() {
		if i >= shown {
			more += len(e.GetChanges()) - i
			break
		}
		mark := "~"
		switch {
		case change.GetBefore() == "":
			mark = "+"
		case change.GetAfter() == "":
			mark = "-"
		}
		names = append(names, mark+change.GetType()+" "+change.GetId())
	}
	if more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	if len(names) == 0 {
		return "no changes"
	}
	return strings.Join(names, ", ")
}

func auditEventJSON(e *adminv1.AuditEvent) auditJSON {
	out := auditJSON{
		ID: e.GetId(), Index: e.GetIndex(), Time: cli.Timestamp(time.Unix(0, e.GetTimeUnixNano())), Operation: e.GetOperation(),
		Account: e.GetAccount(), Region: e.GetRegion(), Principal: e.GetPrincipal(), AccessKeyID: e.GetAccessKeyId(),
		Source: e.GetSource(), UserAgent: e.GetUserAgent(), RequestID: e.GetRequestId(), Wipe: e.GetWipe(),
		Changes: []auditChangeJSON{}, MoreChanges: e.GetMoreChanges(),
	}
	for _, c := range e.GetChanges() {
		out.Changes = append(out.Changes, auditChangeJSON{
			c.GetType(), c.GetAccount(), c.GetRegion(), c.GetId(), c.GetBefore(), c.GetAfter(),
		})
	}
	return out
}
