package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// Wait is the command `postern wait`.
type Wait struct {
	cli.Client
	Index   uint64        `help:"Version to wait for: the header x-postern-version in the response to a write." xor:"version" placeholder:"N"`
	Latest  bool          `help:"Wait for the version that is the latest when the command starts." xor:"version"`
	For     []string      `help:"Which places to wait for: edges, dns or both." enum:"edges,dns" default:"edges,dns"`
	Timeout time.Duration `help:"Give up after this time; 0 means no limit." default:"0s"`
}

// Help is shown by `postern wait --help`.
func (Wait) Help() string {
	return `Returns when every place shows the version or a later one. A place is an edge, a name server or a resolver with its caches.
The command also waits for places that can't be reached, because they may still serve an older version, and names them.
Exit code 0: all places show the version; 1: the timeout expired, or a place rejected the version.

Examples:
  postern wait --latest --for edges --timeout 10s
  postern wait --index 42 -o json`
}

type waitJSON struct {
	Index    uint64      `json:"index"`
	Reached  bool        `json:"reached"`
	WaitedMS int64       `json:"waited_ms"`
	Blocking []placeJSON `json:"blocking"`
	Degraded []placeJSON `json:"degraded,omitempty"`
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
		heard, err := c.follow(ctx, g, client, req)
		if !heard || status.Code(err) != codes.Unavailable || ctx.Err() != nil {
			return err
		}
		// The node stopped or lost its leader during the wait, so retry with another node.
		if c.Timeout > 0 {
			req.TimeoutMs = max(1, (c.Timeout - time.Since(began)).Milliseconds())
		}
	}
}

// follow sends the wait request to one node and reads its progress until the wait ends. heard reports
// whether the node sent any progress.
func (c *Wait) follow(ctx context.Context, g *cli.Globals, client adminv1.AdminClient, req *adminv1.WaitRequest) (heard bool, err error) {
	stream, err := client.Wait(ctx, req)
	if err != nil {
		return false, err
	}
	interactive := cli.IsTerminal(g.Stderr) && g.Output == "text"
	for {
		m, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return heard, errors.New("the cluster ended the wait without a result")
		}
		if err != nil {
			return heard, err
		}
		heard, req.Index = true, m.GetIndex()
		if !m.GetDone() {
			if interactive {
				done := int(m.GetTotal()) - len(m.GetBlocking())
				cli.Fprintf(g.Stderr, "\r\033[K%s %d/%d places at version %d  %s",
					cli.Bar(done, int(m.GetTotal()), 30), done, m.GetTotal(), m.GetIndex(),
					cli.Blockers(m.GetBlocking()))
			}
			continue
		}
		if interactive {
			cli.Raw(g.Stderr, "\r\033[K")
		}
		return heard, c.answer(g, m)
	}
}

func (c *Wait) answer(g *cli.Globals, m *adminv1.WaitResponse) error {
	if g.Output == "json" {
		cli.JSON(g.Stdout, waitJSON{
			m.GetIndex(), m.GetReached(), m.GetWaitedMs(), placesJSON(m.GetBlocking()), placesJSON(m.GetDegraded()),
		})
	} else if m.GetReached() {
		places := fmt.Sprintf("all %d places show", m.GetTotal())
		if m.GetTotal() == 1 {
			places = "the only place shows"
		}
		cli.Fprintf(g.Stdout, "%s version %d (waited %d ms)\n", places, m.GetIndex(), m.GetWaitedMs())
		for _, p := range m.GetDegraded() {
			cli.Fprintf(g.Stdout, "  %s  %s  %s\n", p.GetId(), p.GetState(), p.GetReason())
		}
	} else {
		cli.Fprintf(g.Stdout, "%d of %d places do not show version %d (waited %d ms)\n",
			len(m.GetBlocking()), m.GetTotal(), m.GetIndex(), m.GetWaitedMs())
		for _, p := range m.GetBlocking() {
			cli.Fprintf(g.Stdout, "  %s  version %d  %s  %s\n", p.GetId(), p.GetVersion(), p.GetState(), p.GetReason())
		}
		for _, p := range m.GetBlocking() {
			if len(p.GetRejections()) > cli.ReasonsShown {
				cli.PrintRejections(g.Stdout, p.GetRejections())
			}
		}
	}
	if !m.GetReached() {
		return cli.ExitCouldNot
	}
	return nil
}
