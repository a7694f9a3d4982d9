package dns

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
)

type stepJSON struct {
	Time      string `json:"time"`
	Change    string `json:"change"`
	Place     string `json:"place"`
	Kind      string `json:"kind"`
	State     string `json:"state"`
	Until     string `json:"until,omitempty"`
	UntilWall string `json:"until_wall_time,omitempty"`
}

// maxBars is the maximum number of progress bars, chosen so that they fit on a typical terminal.
const maxBars = 32

// watch shows how a DNS change propagates to each name server and resolver, until all of them are done.
func (c *traceCmd) watch(ctx context.Context, g *cli.Globals, client adminv1.AdminClient) error {
	interactive := cli.IsTerminal(g.Stderr) && g.Output == "text"
	bars := cli.Screen{W: g.Stderr}
	shown := map[string]string{}
	for {
		answer, err := client.FollowDnsChanges(ctx, &adminv1.FollowDnsChangesRequest{Subject: c.Subject})
		if err != nil {
			bars.Clear()
			return err
		}
		all := progress.Steps(answer)
		if len(answer.GetServers()) == 0 && len(answer.GetChanges()) > 0 {
			bars.Clear()
			return errors.New("no DNS server answers: " + listedPairs(answer.GetUnreached()))
		}
		if interactive {
			bars.Draw(barRows(all, answer.GetUnreached()))
		} else {
			tell(g, all, shown)
		}
		if !slices.ContainsFunc(all, func(s progress.Step) bool { return !s.Over() }) {
			bars.Clear()
			if g.Output == "json" {
				for _, r := range answer.GetRejections() {
					cli.JSON(g.Stdout, cli.Rejections([]*adminv1.Rejection{r})[0])
				}
			} else if err := printChanges(g, answer.GetChanges(), answer.GetRejections(), clockSpeed(ctx, client)); err != nil {
				return err
			}
			if slices.ContainsFunc(all, func(s progress.Step) bool { return s.State == progress.Rejected }) {
				return cli.ExitCouldNot
			}
			return nil
		}
		if !sched.Sleep(ctx, c.Every) {
			return ctx.Err()
		}
	}
}

// tell prints a line for each name server or resolver whose state has changed since its last line.
func tell(g *cli.Globals, all []progress.Step, shown map[string]string) {
	for _, s := range all {
		key := s.Change.GetId() + " " + s.Place
		if shown[key] == s.State || shown[key] == "" && s.State == progress.Done {
			continue
		}
		shown[key] = s.State
		if g.Output == "json" {
			j := stepJSON{
				Time:   cli.Timestamp(s.Now),
				Change: "/change/" + s.Change.GetId(),
				Place:  s.Place,
				Kind:   s.Kind,
				State:  strings.ReplaceAll(s.State, " ", "_"),
			}
			if !s.Until.IsZero() {
				j.Until = cli.Timestamp(s.Until)
			}
			if !s.UntilWall.IsZero() {
				j.UntilWall = cli.Timestamp(s.UntilWall)
			}
			cli.JSON(g.Stdout, j)
			continue
		}
		cli.Fprintf(g.Stdout, "%s (DNS clock)  %s  %s  %s\n", s.Now.UTC().Format(time.RFC3339), s.Change.GetId(), s.Place, describeStep(s))
	}
}

// describeStep describes a step, with its remaining time on the DNS clock.
func describeStep(s progress.Step) string {
	if s.Over() || s.Until.IsZero() || s.UntilWall.IsZero() {
		return s.Words()
	}
	left := progress.For(s.Until.Sub(s.Now))
	realLeft := progress.For(time.Until(s.UntilWall))
	// Without an end, Words describes only the state.
	s.Until = time.Time{}
	return fmt.Sprintf("%s, for %s on the DNS clock (%s in real time)", s.Words(), left, realLeft)
}

// barRows returns a row with a progress bar for each step, and a row for each
// server that was not reached.
func barRows(all []progress.Step, unreached map[string]string) []string {
	width := 0
	for _, s := range all {
		width = max(width, len(s.Place))
	}
	var rows []string
	change := ""
	for i, s := range all {
		if len(rows) >= maxBars {
			rows = append(rows, fmt.Sprintf("… and %d more", len(all)-i))
			break
		}
		if id := s.Change.GetId(); id != change {
			change = id
			rows = append(rows, fmt.Sprintf("%s, version %d: %s", id, s.Change.GetIndex(), strings.Join(s.Change.GetNames(), ", ")))
		}
		rows = append(rows, fmt.Sprintf("  %-*s  %s  %s", width, s.Place, bar(s, 24), describeStep(s)))
	}
	for _, id := range slices.Sorted(maps.Keys(unreached)) {
		rows = append(rows, fmt.Sprintf("  %-*s  not reached: %s", width, id, unreached[id]))
	}
	return rows
}

// bar returns the progress bar of a step. The bar is empty when the change is committed, and full when the
// step's current state ends.
func bar(s progress.Step, width int) string { return cli.Bar(int(s.Share()*100), 100, width) }

func listedPairs(m map[string]string) string {
	var items []string
	for _, key := range slices.Sorted(maps.Keys(m)) {
		items = append(items, key+" ("+m[key]+")")
	}
	if len(items) == 0 {
		return "none is registered"
	}
	return strings.Join(items, ", ")
}
