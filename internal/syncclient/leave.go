package syncclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

const (
	// announceTimeout is how long a stopping process waits for its node to read the announcement.
	announceTimeout = 500 * time.Millisecond
	// leaveTimeout limits Leave, and leaveAttemptTimeout limits its request to one node.
	leaveTimeout        = 10 * time.Second
	leaveAttemptTimeout = 4 * time.Second
)

// RunAndAnnounceStop is like Run, but finally reports to the cluster that the process has stopped, so that a new
// instance can take over its ID. The caller must stop serving before it cancels ctx.
func (c *Client) RunAndAnnounceStop(ctx context.Context) error {
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		defer cancel()
		c.stopping.Store(true)
		c.mu.Lock()
		s := c.stream
		c.mu.Unlock()
		if s != nil {
			s.poke()
			c.cfg.Sched.Wait(running, announceTimeout)
		}
	})()
	return c.Run(running)
}

// announceStop sends the stream's last message. The node ends the stream when it has read the message.
func (s *stream) announceStop() {
	last := s.ack()
	last.GetAck().Stopped = true
	if err := errors.Join(s.rpc.Send(last), s.rpc.CloseSend()); err != nil {
		s.cancel(err)
	}
}

// Leave removes the places of this instance from the cluster. The process must have stopped serving, and Run must
// have returned. The cache is discarded first, because an unregistered process must not serve from it again.
func (c *Client) Leave(ctx context.Context) error {
	if err := c.Discard(); err != nil {
		return fmt.Errorf("discard the cache: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	var errs []error
	servers := c.Servers()
	if i := slices.Index(servers, c.lastServer); i > 0 {
		servers[0], servers[i] = servers[i], servers[0]
	}
	for _, server := range servers {
		err := c.leaveAt(ctx, server)
		if err == nil || status.Code(err) == codes.NotFound {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", server, err))
	}
	if c.cfg.Ephemeral {
		c.cfg.Logger.Warn("can't leave the cluster; the registration will expire", "error", errors.Join(errs...))
		return nil
	}
	return fmt.Errorf("leave the cluster: %w", errors.Join(errs...))
}

func (c *Client) leaveAt(ctx context.Context, server string) error {
	conn, err := c.cfg.Dial(server)
	if err != nil {
		return err
	}
	if closer, ok := conn.(io.Closer); ok {
		defer closer.Close()
	}
	ctx, cancel := context.WithTimeout(ctx, leaveAttemptTimeout)
	defer cancel()
	if err := c.CheckServer(ctx, server, conn); err != nil {
		return err
	}
	_, err = adminv1.NewAdminClient(conn).RemovePlace(ctx, &adminv1.RemovePlaceRequest{Id: c.cfg.Carrier, Instance: c.instance})
	return err
}
