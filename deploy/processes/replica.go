package processes

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/freeport"
)

// Replica describes the process that runs one replica of a user's server. It is kept only in memory, because its
// environment may contain secrets.
type Replica struct {
	// Name is unique among the cluster's processes, as in orders-1. Server is the name that all replicas share.
	Name   string `json:"name"`
	Server string `json:"server"`
	// Arguments are those of the postern binary. The process also gets --listen-admin, where it must serve /readyz.
	Arguments   []string `json:"arguments"`
	Environment []string `json:"environment"`
}

// newReplica returns a member that has not been started. Its log is in the directory logs.
func newReplica(r Replica, binary, logs string) (*member, error) {
	port, err := freeport.Find()
	if err != nil {
		return nil, err
	}
	admin := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	return &member{role: fault.Replica, Process: &Process{
		ID:      r.Name,
		Admin:   admin,
		Log:     filepath.Join(logs, url.PathEscape(r.Name)+".log"),
		binary:  binary,
		args:    slices.Concat(r.Arguments, []string{"--listen-admin", admin}),
		home:    logs,
		replica: &r,
	}}, nil
}

// listenTimeout is how long a user's server may take until it listens. It allows for a compiler.
const listenTimeout = 5 * time.Minute

// awaitAllListening waits for the first start of some replicas, or until one of them has failed.
func awaitAllListening(ctx context.Context, replicas []*member) error {
	waiting, ctx := errgroup.WithContext(ctx)
	for _, m := range replicas {
		waiting.Go(func() error { return m.awaitListening(ctx) })
	}
	return waiting.Wait()
}

// awaitListening waits for the first start of a replica.
func (m *member) awaitListening(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, listenTimeout)
	defer cancel()
	err := m.AwaitReady(ctx)
	switch {
	case err == nil:
		return nil
	case m.Running():
		return fmt.Errorf("the server %s does not listen after %v; with the key port, it must listen on $PORT", m.ID, listenTimeout)
	}
	return fmt.Errorf("the server %s has not started: %s", m.ID, cmp.Or(lastLogMessage(m.Log), err.Error()))
}

// StartReplicas starts all replicas of a server in place of its earlier ones, and returns when they listen.
func (c *Client) StartReplicas(ctx context.Context, replicas []Replica) error {
	return c.Call(ctx, http.MethodPost, "/replicas", replicas, nil)
}

func (s *Supervisor) startReplicas(ctx context.Context, replicas []Replica) (any, error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	var added, replaced []*member
	for _, r := range replicas {
		m, err := newReplica(r, s.binaryPath(&Member{Binary: s.ownBinary}), s.path(logsName))
		if err != nil {
			return nil, err
		}
		added = append(added, m)
	}
	s.mu.Lock()
	s.replicas = slices.DeleteFunc(s.replicas, func(m *member) bool {
		isReplaced := slices.ContainsFunc(replicas, func(r Replica) bool { return r.Server == m.replica.Server })
		if isReplaced {
			replaced = append(replaced, m)
		}
		return isReplaced
	})
	s.replicas = append(s.replicas, added...)
	s.mu.Unlock()
	if err := cmp.Or(stopConcurrently(replaced), s.launchMembers(added...)); err != nil {
		return nil, err
	}
	return struct{}{}, awaitAllListening(ctx, added)
}

// listProcesses returns Postern's own members, followed by the replicas of the user's servers.
func (s *Supervisor) listProcesses() []*member {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.members, s.replicas)
}

// refuseReplicas returns an error if one of the members is a user's server.
func refuseReplicas(members []*member) error {
	for _, m := range members {
		if m.role == fault.Replica {
			return usageError("%s is your own server, and this command applies only to Postern's processes", m.ID)
		}
	}
	return nil
}

// Children runs the replicas of a user's servers for a cluster without a supervisor. It is not safe for concurrent use.
type Children struct {
	// Binary is the postern binary, and Logs is the directory for the replicas' logs.
	Binary, Logs string
	// Crashed is called when a replica exits by itself after it has listened.
	Crashed func(error)

	replicas []*member
}

// StartReplicas starts the replicas of a server, and returns when they listen.
func (c *Children) StartReplicas(ctx context.Context, replicas []Replica) error {
	if err := os.MkdirAll(c.Logs, 0o700); err != nil {
		return err
	}
	first := len(c.replicas)
	for _, r := range replicas {
		m, err := newReplica(r, c.Binary, c.Logs)
		if err == nil {
			err = m.Start()
		}
		if err != nil {
			return err
		}
		c.replicas = append(c.replicas, m)
	}
	if err := awaitAllListening(ctx, c.replicas[first:]); err != nil {
		return err
	}
	for _, m := range c.replicas[first:] {
		go func() {
			<-m.Ended()
			for _, crash := range m.Crashes() {
				c.Crashed(crash.OfServer(m.ID))
			}
		}()
	}
	return nil
}

// Stop stops all replicas.
func (c *Children) Stop() error { return stopConcurrently(c.replicas) }

// OfServer describes the crash of a replica.
func (c Crash) OfServer(replica string) error {
	return fmt.Errorf("the server %s has exited by itself: %s", replica, c.Why)
}
