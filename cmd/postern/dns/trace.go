package dns

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/display/progress"
)

type traceCmd struct {
	cli.Client
	Subject string        `arg:"" optional:"" help:"Show only the changes for this API (id or name), endpoint id, change id or DNS name. By default all changes are shown."`
	Watch   bool          `help:"Follow the changes until no name server or cache returns an older answer."`
	Every   time.Duration `default:"500ms" help:"Polling interval of --watch."`
}

func (traceCmd) Help() string {
	return `The columns NS1 to NS4 show whether a change is visible at each name server, or how long until it is.

Examples:
  postern dns trace u67n3ov968 --watch
  postern dns trace u67n3ov968 --watch -o json | jq -r 'select(.state == "done") | .place'
  postern dns trace -o json

A column can also contain one of these words:

  lost       The change never arrives.
  overtaken  An older change of the same name took effect after this change.
  frozen     The DNS clock is stopped.

On a terminal, --watch shows a progress bar for each place. Otherwise it prints a line, or a JSON object with -o json,
whenever a place makes progress.`
}

type changeJSON struct {
	ID        string        `json:"id"`
	Subject   string        `json:"subject"`
	Index     uint64        `json:"index"`
	Status    string        `json:"status"`
	Names     []string      `json:"names"`
	Removed   []string      `json:"removed,omitempty"`
	Submitted string        `json:"submitted"`
	Attempts  uint32        `json:"attempts"`
	Instants  []instantJSON `json:"instants"`
}

type instantJSON struct {
	Place   string `json:"place"`
	DNS     string `json:"dns_time,omitempty"`
	Wall    string `json:"wall_time,omitempty"`
	Visible bool   `json:"visible"`
	Lost    bool   `json:"lost"`
	// Overtaken means that an older change arrived later and replaced this one.
	Overtaken bool `json:"overtaken"`
	// Rejected is the reason why the name server rejected the change.
	Rejected string `json:"rejected,omitempty"`
}

func (c *traceCmd) Run(ctx context.Context, g *cli.Globals) error {
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	if c.Watch {
		return c.watch(ctx, g, client)
	}
	answer, err := client.ListDnsChanges(ctx, &adminv1.ListDnsChangesRequest{Subject: c.Subject})
	if err != nil {
		return err
	}
	for before := answer.GetNextBefore(); before != ""; {
		older, err := client.ListDnsChanges(ctx, &adminv1.ListDnsChangesRequest{Subject: c.Subject, Before: before})
		if err != nil {
			return err
		}
		answer.Changes = append(older.GetChanges(), answer.GetChanges()...)
		before = older.GetNextBefore()
	}
	return printChanges(g, answer.GetChanges(), answer.GetRejections(), clockSpeed(ctx, client))
}

// clockSpeed returns the speed of the DNS clock. It returns 0 if the clock is frozen, or if the caller may not read it.
func clockSpeed(ctx context.Context, client adminv1.AdminClient) float64 {
	response, _ := client.GetSettings(ctx, &adminv1.GetSettingsRequest{})
	return response.GetSettings().GetDnsSpeed()
}

// rejectedAt returns the reason why the name server with the name place, such as ns1, rejected a DNS
// change. Each DNS server process runs its own copy of that name server, and a rejection by any copy
// counts. It returns an empty string if there was none.
func rejectedAt(list []*adminv1.Rejection, change, place string) string {
	for _, r := range list {
		if r.GetResource() == "change/"+change && strings.HasSuffix(r.GetPlace(), "-"+place) {
			return r.GetReason()
		}
	}
	return ""
}

func printChanges(g *cli.Globals, changes []*adminv1.DnsChangeStatus, rejections []*adminv1.Rejection, speed float64) error {
	if g.Output == "json" {
		out := []changeJSON{}
		for _, change := range changes {
			j := changeJSON{
				ID: "/change/" + change.GetId(), Subject: change.GetSubject(), Index: change.GetIndex(), Status: change.GetStatus(),
				Names:     change.GetNames(),
				Removed:   change.GetRemoved(),
				Submitted: cli.Timestamp(time.Unix(0, change.GetSubmittedAtUnixNano())),
				Attempts:  change.GetAttempts(),
			}
			for _, i := range change.GetInstants() {
				instant := instantJSON{
					Place:     i.GetPlace(),
					Visible:   i.GetVisible(),
					Lost:      i.GetLost(),
					Overtaken: i.GetOvertaken(),
					Rejected:  rejectedAt(rejections, change.GetId(), i.GetPlace()),
				}
				instant.Visible = instant.Visible && instant.Rejected == ""
				if !i.GetLost() {
					instant.DNS = cli.Timestamp(time.Unix(0, i.GetDnsUnixNano()))
					if i.GetWallUnixNano() != 0 {
						instant.Wall = cli.Timestamp(time.Unix(0, i.GetWallUnixNano()))
					}
				}
				j.Instants = append(j.Instants, instant)
			}
			out = append(out, j)
		}
		answer := map[string]any{"changes": out}
		if len(rejections) > 0 {
			answer["rejections"] = cli.Rejections(rejections)
		}
		cli.JSON(g.Stdout, answer)
		return nil
	}
	if len(changes) == 0 {
		cli.Fprintln(g.Stdout, "no changes: no DNS record was added or removed recently. A private API gets a name of its own when you associate an endpoint with it.")
		cli.PrintRejections(g.Stdout, rejections)
		return nil
	}
	speed = cmp.Or(speed, 1)
	var longest time.Duration
	rows := [][]string{{"CHANGE", "VERSION", "STATUS", "NS1", "NS2", "NS3", "NS4", "NAMES"}}
	for _, change := range changes {
		row := []string{change.GetId(), strconv.FormatUint(change.GetIndex(), 10), change.GetStatus()}
		for _, i := range change.GetInstants() {
			switch {
			case rejectedAt(rejections, change.GetId(), i.GetPlace()) != "":
				row = append(row, "rejected")
			case i.GetOvertaken():
				row = append(row, "overtaken")
			case i.GetVisible():
				row = append(row, "visible")
			case i.GetLost():
				row = append(row, "lost")
			case i.GetWallUnixNano() == 0:
				row = append(row, "frozen")
			default:
				left := time.Until(time.Unix(0, i.GetWallUnixNano()))
				longest = max(longest, left)
				row = append(row, "in "+progress.For(time.Duration(float64(left)*speed)))
			}
		}
		for i, name := range change.GetNames() {
			if slices.Contains(change.GetRemoved(), name) {
				name = "removed: " + name
			}
			if i == 0 {
				rows = append(rows, append(row, name))
			} else {
				rows = append(rows, []string{"", "", "", "", "", "", "", name})
			}
		}
	}
	cli.Table(g.Stdout, rows)
	switch {
	case longest == 0:
	case speed == 1:
		cli.Fprintln(g.Stdout, "Times are in real time.")
	default:
		cli.Fprintf(g.Stdout, "Times are on the DNS clock, which runs at %g times real time. The longest takes %s in real time.\n",
			speed, progress.For(longest))
	}
	cli.PrintRejections(g.Stdout, rejections)
	return nil
}
