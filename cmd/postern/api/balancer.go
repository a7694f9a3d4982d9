package api

import (
	"context"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type balancerCommands struct {
	Set    setBalancerCmd             `cmd:"" help:"Set the addresses of a load balancer."`
	List   cli.ListEntries[balancing] `cmd:"" default:"withargs" help:"List the addresses of load balancers."`
	Remove cli.RemoveEntry[balancing] `cmd:"" help:"Remove the addresses of a load balancer."`
}

// Help is shown by `postern api balancer --help`.
func (balancerCommands) Help() string {
	return `On AWS, an integration with a VPC link sends requests to the link's network load balancer. In Postern, edges send them
to the addresses that you register with these commands. Any server that accepts connections will do, including a
server with an address in a VPC.

Examples:
  postern api balancer set orders 127.0.0.1:8080
  postern api balancer list`
}

var balancers = cli.Entries{
	Command: "api balancer", Noun: "balancer", To: "ADDRESSES",
	None: "There are none. Methods with a VPC link answer 500 until postern api balancer set names one.",
	In:   func(s *adminv1.Settings) *map[string]string { return &s.LoadBalancers },
}

type balancing struct{}

func (balancing) Entries() *cli.Entries { return &balancers }

type setBalancerCmd struct {
	cli.Client
	Balancer  string   `arg:"" help:"Name or ARN of the load balancer, or a pattern with * and ?."`
	Addresses []string `arg:"" name:"address" help:"HOST:PORT, or HOST to use the port of the integration's URI. Several addresses are used in turn."`
}

func (setBalancerCmd) Help() string {
	return `An exact name takes precedence over patterns, and a longer pattern over a shorter one.

Examples:
  postern api balancer set orders 10.0.0.5:80 10.0.1.5:80
  postern api balancer set '*' 127.0.0.1    # all of them, at the port that each integration names`
}

func (c *setBalancerCmd) Run(ctx context.Context, g *cli.Globals) error {
	to := strings.Join(c.Addresses, ",")
	if _, err := loadbalancer.Parse(c.Balancer, to); err != nil {
		return cli.Usagef("%w", err)
	}
	if err := balancers.Put(ctx, &c.Client, c.Balancer, to); err != nil {
		return err
	}
	return g.Done("%s is at %s", c.Balancer, to)
}
