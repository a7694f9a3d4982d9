package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/sched"
)

// Wait is the command `postern wait`.
type Wait struct {
	cli.Client
	Index   uint64        `help:"Version to wait for: the header x-postern-version in the response to a write." xor:"version" placeholder:"N"`
	Latest  bool          `help:"Wait for the version that is the latest when the command starts." xor:"version"`
	For     []string      `help:"Which places to wait for: edges, dns or both." enum:"edges,dns" default:"edges,dns"`
	Timeout time.Duration `limit:"" help:"Give up after this time; 0 means no limit." default:"0s"`
}

// Help is shown by `postern wait --help`.
func (Wait) Help() string {
	return `Returns when every edge, name server and resolver shows the version or a later one. The wait includes delayed
effects, such as a pending endpoint or a target's first health check. It also includes unreachable places, because
they may still serve an older version.

Examples:
  postern wait --latest --for edges --timeout 10s
  postern wait --index 42 -o json

Exit codes:
  0  Every place shows the version, or has passed its --max-staleness.
  1  The timeout expired, or a place rejected the version.

After a restore, no wait succeeds before postern admin places confirm.`
}

type waitJSON struct {
	Index    uint64       `json:"index"`
	Reached  bool         `json:"reached"`
	WaitedMS int64        `json:"waited_ms"`
	Blocking []placeJSON  `json:"blocking"`
	Degraded []placeJSON  `json:"degraded,omitempty"`
	Pending  []effectJSON `json:"pending,omitempty"`
	// FailedClosed lists the places that lack the version, but have passed their staleness bound.
	FailedClosed []placeJSON `json:"failed_closed,omitempty"`
	// Assumption says what the wait assumed about processes that a restored cluster does not know.
	Assumption string `json:"assumption,omitempty"`
}

type effectJSON struct {
	Resource string `json:"resource,omitempty"`
	Reason   string `json:"reason"`
	Fix      string `json:"fix,omitempty"`
}

func effectsJSON(effects []*adminv1.PendingEffect) (list []effectJSON) {
	for _, e := range effects {
		o := progress.OfEffect(e)
		list = append(list, effectJSON{Resource: e.GetResource(), Reason: o.Reason, Fix: o.Fix})
	}
	return list
}

func (c *Wait) Run(ctx context.Context, g *cli.Globals) error {
	if c.Index == 0 && !c.Latest {
		return cli.Usagef("wait: --index N or --latest must be given")
	}
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	req := &adminv1.WaitRequest{Index: c.Index, Kinds: c.For, TimeoutMs: c.Timeout.Milliseconds()}
	for began := time.Now(); ; {
		last, err := c.follow(ctx, g, client, req)
		if err == nil {
			return c.answer(g, last, explain(ctx, client, last))
		}
		if last == nil || status.Code(err) != codes.Unavailable || ctx.Err() != nil {
			return err
		}
		// The node stopped or lost its leader during the wait, so retry with another node.
		if c.Timeout > 0 {
			req.TimeoutMs = max(1, (c.Timeout - time.Since(began)).Milliseconds())
		}
	}
}

// explainAfter is how long a wait lasts before the command says what it is waiting for.
const explainAfter = 5 * time.Second

// follow sends the wait request to one node and reads its progress until the wait ends. It returns the last
// message that the node sent, also with an error.
func (c *Wait) follow(
	ctx context.Context, g *cli.Globals, client adminv1.AdminClient, req *adminv1.WaitRequest,
) (last *adminv1.WaitResponse, err error) {
	stream, err := client.Wait(ctx, req)
	if err != nil {
		return nil, err
	}
	interactive := cli.IsTerminal(g.Stderr) && g.Output == "text"
	// screen keeps the progress bar and the explanation from mixing on standard error.
	var screen sync.Mutex
	show := func(text string) {
		screen.Lock()
		defer screen.Unlock()
		if interactive {
			text = "\r\033[K" + text
		}
		cli.Raw(g.Stderr, text)
	}
	ctx, cancel := context.WithCancel(ctx)
	var explaining sync.WaitGroup
	defer func() {
		cancel()
		explaining.Wait()
		show("")
	}()
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return last, errors.New("the cluster ended the wait without a result")
		}
		if err != nil {
			return last, err
		}
		if m.GetDone() {
			return m, nil
		}
		if last == nil && g.Output == "text" {
			explaining.Go(func() {
				if sched.Sleep(ctx, explainAfter) {
					show(c.interim(ctx, client, m.GetIndex()))
				}
			})
		}
		last, req.Index = m, m.GetIndex()
		if interactive {
			done := int(m.GetTotal()) - len(m.GetBlocking())
			awaited := cli.Blockers(m.GetBlocking())
			if len(m.GetBlocking()) == 0 && len(m.GetPending()) > 0 {
				awaited = m.GetPending()[0].GetReason()
			}
			show(fmt.Sprintf("%s %d/%d places at version %d  %s",
				cli.Bar(done, int(m.GetTotal()), 30), done, m.GetTotal(), m.GetIndex(), awaited))
		}
	}
}

// interim describes what a wait for the given version is still waiting for. It returns "" if the wait is
// over, or if the cluster does not respond.
func (c *Wait) interim(ctx context.Context, client adminv1.AdminClient, version uint64) string {
	// The node sends progress only when a place arrives, so ask for the current state of the other places.
	m, err := progress.Await(ctx, client, &adminv1.WaitRequest{Index: version, Kinds: c.For, TimeoutMs: time.Second.Milliseconds()})
	obstacles := explain(ctx, client, m)
	if err != nil || ctx.Err() != nil {
		return ""
	}
	var text strings.Builder
	if len(obstacles) > 0 {
		cli.Fprintf(&text, "still waiting for %d of %d places to show version %d\n", len(m.GetBlocking()), m.GetTotal(), version)
		printBlocking(&text, m.GetBlocking(), obstacles)
	}
	printPending(&text, m)
	return text.String()
}

// explain finds out what holds back the places that a wait reports as blocking.
func explain(ctx context.Context, client adminv1.AdminClient, m *adminv1.WaitResponse) cli.Obstacles {
	if len(m.GetBlocking()) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, cli.InvestigationTime)
	defer cancel()
	// Without the status, which the caller may not be allowed to read, the reasons are only less specific.
	s, _ := client.Status(ctx, &adminv1.StatusRequest{})
	return cli.Explain(ctx, client, s, m.GetBlocking(), m.GetIndex())
}

// printBlocking prints the places that block a wait, with the reasons and the fixes.
func printBlocking(w io.Writer, places []*adminv1.Place, obstacles cli.Obstacles) {
	for _, p := range places {
		cli.Fprintf(w, "  %s  version %d  %s  %s\n", p.GetId(), p.GetVersion(), p.GetState(), p.GetReason())
	}
	for _, p := range places {
		if len(p.GetRejections()) > cli.ReasonsShown {
			cli.PrintRejections(w, p.GetRejections())
		}
	}
	obstacles.PrintFixes(w, places)
}

// printPending prints the effects that have not started yet, and the fix for the effect that starts last.
func printPending(w io.Writer, m *adminv1.WaitResponse) {
	if len(m.GetPending()) == 0 {
		return
	}
	cli.Fprintf(w, "version %d has effects that have not started yet\n", m.GetIndex())
	last := m.GetPending()[0]
	for _, e := range m.GetPending() {
		cli.Fprintf(w, "  %s\n", strings.TrimSpace(e.GetResource()+"  "+progress.OfEffect(e).Reason))
		if e.GetDnsLeftMs() > last.GetDnsLeftMs() {
			last = e
		}
	}
	if fix := progress.OfEffect(last).Fix; fix != "" {
		cli.Fprintf(w, "\n→ %s\n", fix)
	}
}

func (c *Wait) answer(g *cli.Globals, m *adminv1.WaitResponse, obstacles cli.Obstacles) error {
	if g.Output == "json" {
		silent, assumption := splitFailedClosed(m)
		cli.JSON(g.Stdout, waitJSON{
			m.GetIndex(), m.GetReached(), m.GetWaitedMs(), withFixes(placesJSON(m.GetBlocking()), obstacles), placesJSON(m.GetDegraded()),
			effectsJSON(m.GetPending()), placesJSON(silent), assumption,
		})
	} else if m.GetReached() {
		c.printSuccess(g.Stdout, m)
	} else {
		if len(m.GetBlocking()) > 0 || len(m.GetPending()) == 0 {
			cli.Fprintf(g.Stdout, "%d of %d places do not show version %d (waited %d ms)\n",
				len(m.GetBlocking()), m.GetTotal(), m.GetIndex(), m.GetWaitedMs())
			printBlocking(g.Stdout, m.GetBlocking(), obstacles)
		}
		printPending(g.Stdout, m)
	}
	if !m.GetReached() {
		return cli.ExitCouldNot
	}
	return nil
}

// printSuccess prints the result of a wait that no place blocks.
func (c *Wait) printSuccess(w io.Writer, m *adminv1.WaitResponse) {
	total := int(m.GetTotal())
	places := fmt.Sprintf("all %d places show", total)
	switch closed := len(m.GetFailedClosed()); {
	case total == 0:
		places = "no " + c.awaitedKinds() + " is registered, so none shows"
	case closed > 0:
		places = fmt.Sprintf("%d of %d places show", max(total-closed, 0), total)
	case total == 1:
		places = "the only place shows"
	}
	cli.Fprintf(w, "%s version %d (waited %d ms)\n", places, m.GetIndex(), m.GetWaitedMs())
	silent, assumption := splitFailedClosed(m)
	if assumption != "" {
		cli.Fprintf(w, "  %s  %s\n", state.UnlistedCarrier, assumption)
	}
	for _, p := range silent {
		effect := "fails all queries"
		if p.GetKind() == "edge" {
			effect = "denies all requests"
		}
		cli.Fprintf(w, "  %s  has been silent for longer than its --max-staleness, so it %s\n", p.GetId(), effect)
	}
	for _, p := range m.GetDegraded() {
		cli.Fprintf(w, "  %s  %s  %s\n", p.GetId(), p.GetState(), p.GetReason())
	}
}

// splitFailedClosed separates the places whose registered staleness bound has passed from the placeholder of a
// restore, whose bound is only an assumption.
func splitFailedClosed(m *adminv1.WaitResponse) (silent []*adminv1.Place, assumption string) {
	for _, p := range m.GetFailedClosed() {
		if p.GetCarrier() != state.UnlistedCarrier {
			silent = append(silent, p)
			continue
		}
		assumption = fmt.Sprintf("the wait assumed what the restore's --max-staleness stated: that the old nodes have stopped, "+
			"and that every edge and DNS server has a --max-staleness of at most %v",
			time.Duration(p.GetMaxStalenessMs())*time.Millisecond)
	}
	return silent, assumption
}

// awaitedKinds names the processes that --for selects.
func (c *Wait) awaitedKinds() string {
	switch strings.Join(c.For, ",") {
	case "edges":
		return "edge"
	case "dns":
		return "DNS server"
	}
	return "edge or DNS server"
}
