// Package demo shows a private API that works, breaks and recovers on a temporary cluster.
package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/local"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Command is the command `postern demo`.
type Command struct {
	DNSProfile   string  `name:"dns-profile" default:"aws" help:"How fast changes of DNS names propagate: instant, fast, aws or hostile."`
	DNSSpeed     float64 `name:"dns-speed" default:"30" help:"Speed of the DNS clock: 60 runs a minute in a second."`
	DNSSeed      uint64  `name:"dns-seed" default:"1" help:"Seed of the propagation delays."`
	CrossAccount bool    `name:"cross-account" xor:"story" help:"Show instead how an API is shared with another account."`
	Lambda       bool    `xor:"story" help:"Show instead an API whose method is a Lambda function, with a token authorizer. It needs Node.js or Python."`
}

// Help is shown by `postern demo --help`.
func (Command) Help() string {
	return `Starts 3 control-plane nodes, 2 edges and a DNS server on free ports of loopback. It deploys and calls a private API,
breaks its policy, lets postern check name the cause, follows a new DNS name, and stops the Raft leader. It checks every step
and removes everything at the end. Exit code 0 only if all checks pass.

Examples:
  postern demo
  postern demo --dns-profile fast --dns-speed 1
  postern demo --cross-account
  postern demo --lambda --dns-profile instant`
}

func (c *Command) Run(ctx context.Context, g *cli.Globals) error {
	var f *functions
	if c.Lambda {
		var err error
		if f, err = newFunctions(exec.LookPath); err != nil {
			return err
		}
		defer f.close()
	}
	cluster, err := local.New(local.Config{
		Nodes: 3, Edges: 2,
		Settings: &adminv1.Settings{
			DnsProfile: proto.String(c.DNSProfile),
			DnsSpeed:   proto.Float64(c.DNSSpeed),
			DnsSeed:    proto.Uint64(c.DNSSeed),
		},
		// The story stops a node on purpose, about which the other nodes would warn.
		Logger: g.Logger(slog.LevelError),
	})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- cluster.Run(ctx) }()
	started := time.Now()
	select {
	case <-cluster.Ready():
	case err := <-ended:
		return fmt.Errorf("start the cluster: %w", errors.Join(err, ctx.Err()))
	}
	s, err := newStory(ctx, g, cluster.Addresses())
	if err != nil {
		return err
	}
	s.dnsSpeed = c.DNSSpeed
	s.stopLeader = cluster.StopLeader
	s.say("3 control-plane nodes, 2 edges and a DNS server are ready after %d ms. They listen on loopback only.", time.Since(started).Milliseconds())
	play := s.play
	switch {
	case c.CrossAccount:
		play = s.playCrossAccount
	case c.Lambda:
		play = func() error { return s.playLambda(f) }
	}
	storyErr := play()
	s.close()
	stop()
	if err := <-ended; err != nil && storyErr == nil {
		storyErr = fmt.Errorf("stop the cluster: %w", err)
	}
	if storyErr != nil {
		return storyErr
	}
	return s.report()
}
