// Package dns contains the commands that explain, trace and simulate how names propagate, and
// control the DNS clock.
package dns

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Commands are the commands `postern dns …`, except the server itself.
type Commands struct {
	Explain explainCmd `cmd:"" help:"Explain what each name server and resolver answers for a name, and when that will change."`
	Trace   traceCmd   `cmd:"" help:"Show which name servers have received each change, and when the rest will."`
	Advance advanceCmd `cmd:"" help:"Move the DNS clock forward."`
	Clock   clockCmd   `cmd:"" help:"Show the DNS clock, or set its speed."`

	Simulate simulateCmd `cmd:"" help:"Simulate DNS changes for millions of resolvers and clients. No cluster is needed."`
}

type advanceCmd struct {
	cli.Client
	By time.Duration `arg:"" help:"How far to advance the clock, such as 5m."`
}

func (advanceCmd) Help() string {
	return "Propagation delays, TTLs and endpoint states follow the DNS clock. The command returns when all reachable DNS servers use\nthe new time.\n\nExample:\n  postern dns advance 5m"
}

func (c *advanceCmd) Run(ctx context.Context, g *cli.Globals) error {
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	answer, err := client.AdvanceDns(ctx, &adminv1.AdvanceDnsRequest{DurationMs: c.By.Milliseconds()})
	if err != nil {
		return err
	}
	if g.Output == "json" {
		return printClock(ctx, g, client)
	}
	cli.Fprintf(g.Stdout, "DNS time %s\n", cli.Timestamp(time.Unix(0, answer.GetDnsNowUnixNano())))
	return nil
}

type clockCmd struct {
	cli.Client
	Speed *float64 `help:"Set the speed: 60 runs a minute in a second, 0 freezes the clock." placeholder:"N"`
}

func (clockCmd) Help() string {
	return "Propagation delays, TTLs and endpoint states follow the DNS clock.\n\nExamples:\n  postern dns clock\n  postern dns clock --speed 0"
}

func (c *clockCmd) Run(ctx context.Context, g *cli.Globals) error {
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	if c.Speed != nil {
		if _, err := client.UpdateSettings(ctx, &adminv1.UpdateSettingsRequest{
			Settings: &adminv1.Settings{DnsSpeed: proto.Float64(*c.Speed)},
		}); err != nil {
			return err
		}
	}
	return printClock(ctx, g, client)
}

func printClock(ctx context.Context, g *cli.Globals, client adminv1.AdminClient) error {
	answer, err := client.GetSettings(ctx, &adminv1.GetSettingsRequest{})
	if err != nil {
		return err
	}
	now, speed := cli.Timestamp(time.Unix(0, answer.GetDnsNowUnixNano())), answer.GetSettings().GetDnsSpeed()
	if g.Output == "json" {
		cli.JSON(g.Stdout, cli.DNSClock{Profile: answer.GetSettings().GetDnsProfile(), Speed: speed, Now: now, Frozen: speed == 0})
		return nil
	}
	cli.Fprintf(g.Stdout, "DNS time %s, speed %g, profile %s\n", now, speed, answer.GetSettings().GetDnsProfile())
	return nil
}
