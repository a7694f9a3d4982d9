package admin

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	grpcstatus "google.golang.org/grpc/status"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/display/condition"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Top is the command `postern top`.
type Top struct {
	cli.Client
	Every   float64 `short:"n" default:"1" help:"Seconds between updates." placeholder:"SECONDS"`
	Metrics string  `help:"Also show the requests to each edge, read from the metrics of the cluster or of one edge at this address." placeholder:"URL"`
}

// Help is shown by `postern top --help`.
func (Top) Help() string {
	return `Shows the cluster until Ctrl-C: the leader and the other nodes, the versions committed per second, the edges and DNS
places that lag or reject resources, and the active faults. A version contains one write, or several if they arrive
together.

If the output is not a terminal, the command prints the view once. With -o json it prints one object per line.

Examples:
  postern top
  postern top -n 5 --metrics http://127.0.0.1:4782/metrics    # of postern dev and postern cluster
  postern top -o json | jq -r '[.index, .versions_per_second] | @tsv'`
}

// Validate is called by kong.
func (c *Top) Validate() error {
	if c.Every < 0.1 || c.Every > 3600 {
		return fmt.Errorf("-n %g: must be 0.1 to 3600 seconds", c.Every)
	}
	return nil
}

// glance is a snapshot of the cluster's status.
type glance struct {
	at     time.Time
	status *adminv1.StatusResponse
	// calls contains the cumulative request counts.
	calls []edgeCalls
}

type topJSON struct {
	Time string `json:"time"`
	// PerSecond and Calls are rates, so they are omitted from the first line of output, which has no
	// earlier sample to compare with.
	PerSecond *float64    `json:"versions_per_second,omitempty"`
	Calls     []edgeCalls `json:"calls,omitempty"`
	statusJSON
}

// Run shows the cluster. It keeps running while a node does not respond, because that is when the view is
// most useful.
func (c *Top) Run(ctx context.Context, g *cli.Globals) error {
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	again := g.Output == "json" || cli.IsTerminal(g.Stdout)
	screen := cli.Screen{W: g.Stdout}
	var last *glance
	for {
		now, err := c.look(ctx, client)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && last == nil:
			return err
		case err != nil && g.Output == "json":
			cli.Fprintf(g.Stderr, "postern: %s\n", grpcstatus.Convert(err).Message())
		case err != nil:
			screen.Draw([]string{"No answer since " + last.at.Format(time.TimeOnly) + ": " + grpcstatus.Convert(err).Message()})
		case g.Output == "json":
			rate, calls := now.since(last)
			cli.JSON(g.Stdout, topJSON{cli.Timestamp(now.at), rate, calls, statusOf(now.status)})
		case again:
			screen.Draw(now.rows(last))
		default:
			cli.Raw(g.Stdout, strings.Join(now.rows(last), "\n")+"\n")
		}
		if !again {
			return nil
		}
		if err == nil {
			last = now
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Duration(c.Every * float64(time.Second))):
		}
	}
}

func (c *Top) look(ctx context.Context, client adminv1.AdminClient) (*glance, error) {
	status, err := client.Status(ctx, &adminv1.StatusRequest{})
	if err != nil {
		return nil, err
	}
	now := &glance{status: status, at: time.Now()}
	if c.Metrics != "" {
		now.calls, err = fetchCalls(ctx, c.Metrics)
	}
	return now, err
}

// since returns the rates per second since an earlier snapshot, which may be nil.
func (g *glance) since(last *glance) (versions *float64, calls []edgeCalls) {
	if last == nil {
		return nil, nil
	}
	seconds := g.at.Sub(last.at).Seconds()
	// Without a leader, the status may come from a node that is behind.
	committed := max(g.status.GetIndex(), last.status.GetIndex()) - last.status.GetIndex()
	return new(float64(committed) / seconds), perSecond(last.calls, g.calls, seconds)
}

// busiest is the maximum number of edges whose request rates are shown.
const busiest = 10

// rows formats the snapshot for the screen.
func (g *glance) rows(last *glance) []string {
	s := g.status
	rate, calls := g.since(last)
	var b bytes.Buffer
	leader := condition.Of(s).Leadership()
	if s.GetLeader() == "" {
		leader += ": nothing can be changed"
	}
	speed := ""
	if rate != nil {
		speed = fmt.Sprintf(" (%.0f a second)", *rate)
	}
	cli.Fprintf(&b, "version %d%s   %s   dns profile %s, speed %g\n\n",
		s.GetIndex(), speed, leader, s.GetDns().GetProfile(), s.GetDns().GetSpeed())
	printNodes(&b, s.GetNodes())
	for _, kind := range []struct{ name, is string }{{"edges", "edge"}, {"name servers", "authority"}, {"resolvers", "resolver"}} {
		var places []*adminv1.Place
		var unknown []condition.Member
		for _, p := range s.GetPlaces() {
			if p.GetKind() != kind.is {
				continue
			}
			if m := condition.OfPlace(s, p); m.Version.IsCurrent {
				places = append(places, p)
			} else {
				unknown = append(unknown, m)
			}
		}
		total := len(places) + len(unknown)
		switch {
		case total == 0:
			continue
		case condition.KnowsPlaces(s):
			cli.Fprintf(&b, "\n%d of %d %s show the version\n", progress.Shows(places, s.GetIndex()), total, kind.name)
		default:
			cli.Fprintf(&b, "\nonly a leader knows the state of the %s\n", kind.name)
		}
		printUnknown(&b, unknown)
		remarks := progress.Remarks(places, s.GetIndex())
		if kind.is == "authority" {
			remarks = append(progress.FaultRemarks(s), remarks...)
		}
		for _, r := range remarks {
			cli.Fprintf(&b, "  %s: %s\n", r.Who(), r.Text)
		}
	}
	if len(calls) > 0 {
		table := [][]string{{"EDGE", "CALLS/S", "REFUSED/S"}}
		for _, c := range calls[:min(busiest, len(calls))] {
			table = append(table, []string{c.Edge, fmt.Sprintf("%.0f", c.Calls), fmt.Sprintf("%.0f", c.Refused)})
		}
		cli.Fprintf(&b, "\n")
		cli.Table(&b, table)
	}
	for i, f := range s.GetDns().GetFaults() {
		if i == 0 {
			cli.Fprintf(&b, "\nfaults\n")
		}
		cli.Fprintf(&b, "  %s\n", fault.Words(f))
	}
	return strings.Split(strings.TrimSuffix(b.String(), "\n"), "\n")
}

// maxUnknown is the number of places of each kind whose last known version is shown.
const maxUnknown = 5

// printUnknown lists places whose version is unknown.
func printUnknown(w io.Writer, places []condition.Member) {
	for _, m := range places[:min(len(places), maxUnknown)] {
		text := "version " + m.Version.String()
		if m.State != condition.Unknown {
			text = fmt.Sprintf("%s, %s: %s", m.State, text, m.Reason)
		}
		cli.Fprintf(w, "  %s: %s\n", m.Name, text)
	}
	if more := len(places) - maxUnknown; more > 0 {
		cli.Fprintf(w, "  and %d more with an unknown version\n", more)
	}
}
