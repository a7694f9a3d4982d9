package api

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/traffic/bench"
	"github.com/posternhq/postern/chaos/traffic/target"
	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type benchCmd struct {
	cli.Gate
	cli.Doubts
	callerFlags
	Rate        *float64       `help:"Requests per second. Without this flag, the command finds the highest rate that the edges sustain." placeholder:"N"`
	For         time.Duration  `limit:"" aliases:"duration" default:"10s" help:"How long to send requests. Also spelled --duration." placeholder:"DURATION"`
	Connections int            `default:"32" help:"Largest number of requests in flight. Each has its own connection." placeholder:"N"`
	MaxP99      *time.Duration `name:"max-p99" help:"Exit with code 1 if the 99th percentile of the latency is longer than this." placeholder:"DURATION"`
	MaxErrors   *float64       `type:"percent" help:"Exit with code 1 if a larger percentage of the requests gets no response or an error, even one with the status 200." placeholder:"PERCENT"`
	AllowStale  bool           `help:"Accept edges that lack the cluster's newest version, for example during a network partition or without a leader."`
	History     string         `help:"Write every request to this new file, in the format of an experiment's history.jsonl." placeholder:"FILE" type:"path"`
}

// Help is shown by `postern api bench --help`.
func (benchCmd) Help() string {
	return `Sends one request repeatedly through all edges, over HTTP/1.1 connections that stay open. It reports the
throughput, the latency, and how many requests were allowed, denied and throttled. The target is a stage or a URL of
the cluster.

Examples:
  postern api bench petstore/test
  postern api bench https://pets.example.com/pets --from offices --rate 100
  postern api bench petstore/test --rate 500 --for 30s --max-p99 20ms --max-errors 0
  postern api bench shop/prod --from vpc-0123456789abcdef0 -X POST --path /orders --body @order.json -H 'x-api-key: KEY'

Exit codes:
  0  Every edge and address responded, and the rate and the limits were met.
  1  A limit was exceeded, an address is dead, or an edge failed every request.
  2  Evidence is missing, or --accept does not name a doubt.

Errors and latency are those of a client at the API's address. If an edge is dead and the others take over its requests,
those requests are not errors, but count against the limits unless you pass --accept dead-edge.

Latency counts from the time at which a request was due. Without --rate, the first half of the run finds the highest
throughput, and the second half measures the latency at 80% of that throughput.

The command also sends the request before the run until every edge has responded, and afterwards once to each address.
It does not call other methods or paths, check bodies, or follow redirects. A failure that affects fewer than 7 of all
requests on average can go unnoticed. The latency has no limit without --max-p99.`
}

// Validate is called by kong.
func (c *benchCmd) Validate() error {
	switch {
	case c.Rate != nil && !(*c.Rate >= 0.01 && *c.Rate <= 1e6):
		return fmt.Errorf("--rate %g: must be 0.01 to 1000000", *c.Rate)
	case c.For < 100*time.Millisecond || c.For > 24*time.Hour:
		return fmt.Errorf("--for %v: must be 100ms to 24h", c.For)
	case c.Connections < 1 || c.Connections > 4096:
		return fmt.Errorf("--connections %d: must be 1 to 4096", c.Connections)
	case c.MaxP99 != nil && *c.MaxP99 <= 0:
		return fmt.Errorf("--max-p99 %v: must be positive", *c.MaxP99)
	case c.MaxErrors != nil && !(*c.MaxErrors >= 0 && *c.MaxErrors <= 100):
		return fmt.Errorf("--max-errors %g: must be 0 to 100", *c.MaxErrors)
	}
	return nil
}

func (c *benchCmd) Run(ctx context.Context, g *cli.Globals) error {
	conn, closeConn, err := c.Conn()
	if err != nil {
		return err
	}
	defer closeConn()
	ctx, leaderless := c.ReadStaleIfLeaderless(ctx, conn)
	opened, err := c.openTarget(ctx, conn)
	if err != nil {
		return err
	}
	defer opened.Client.Close()
	progress := newProgress(g)
	report, err := bench.Run(ctx, bench.Config{
		Admin:       adminv1.NewAdminClient(conn),
		Target:      opened,
		Rate:        c.Rate,
		For:         c.For,
		Connections: c.Connections,
		MaxP99:      c.MaxP99,
		MaxErrors:   c.MaxErrors,
		AllowStale:  c.AllowStale,
		Leaderless:  leaderless,
		Accept:      c.Accept,
		OpenHistory: func() (*history.Recorder, error) { return newHistory(c.History, nil) },
		Progress:    progress.showLoad,
	})
	progress.end()
	if err != nil {
		return err
	}
	cli.WarnOfUnusedAccepts(g, c.Accept, report.Evidence)
	if g.Output == "json" {
		cli.JSON(g.Stdout, report)
	} else {
		printBench(g, report)
	}
	return cli.ExitCodeOf(report.Evidence)
}

// openTarget connects to the stage or the URL that the user gave.
func (c *benchCmd) openTarget(ctx context.Context, conn grpc.ClientConnInterface) (*target.Target, error) {
	to := c.Destination(ctx, c.Region, c.Stage)
	c.Stage = cmp.Or(to.URL, c.Stage)
	c.Region = cmp.Or(c.Region, cli.Region(to.Region))
	if strings.Contains(c.Stage, "://") {
		u, err := c.parseURL(ctx)
		if err != nil {
			return nil, err
		}
		return c.caller(conn).OpenURL(c.InRegion(ctx), u)
	}
	api, err := c.findAPI(ctx, false)
	if err != nil {
		return nil, err
	}
	return c.caller(conn).OpenStage(c.InRegion(ctx), api)
}

// newHistory starts a history in a new file. If the name is empty, the lines are only passed to also.
func newHistory(name string, also func(history.Line)) (*history.Recorder, error) {
	if name == "" {
		return history.New(nil, time.Now, also), nil
	}
	record, err := history.Create(name, also)
	if err != nil {
		return nil, fmt.Errorf("--history: %w", err)
	}
	return record, nil
}
