package processes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/freeport"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Changed is the response to a command. It lists the affected members.
type Changed struct {
	Members []string `json:"members"`
}

// Selection is a request that identifies cluster members by selectors, such as "n1" or "leader".
type Selection struct {
	Targets []string `json:"targets"`
	// Force removes nodes even if that costs the cluster its majority.
	Force bool `json:"force,omitempty"`
}

// selected returns the members that the selectors currently match.
func (s *Supervisor) selected(ctx context.Context, selectors []string) ([]*member, error) {
	parsed, err := fault.ParseTargets(strings.Join(selectors, ","))
	if err != nil {
		return nil, misuse("%w", err)
	}
	names, err := parsed.Resolve(s.known(ctx))
	if err != nil {
		return nil, misuse("%w", err)
	}
	var out []*member
	for _, m := range s.list() {
		if slices.Contains(names, m.ID) {
			out = append(out, m)
		}
	}
	return out, nil
}

// each calls do concurrently for all members that the selectors match.
func (s *Supervisor) each(ctx context.Context, selectors []string, do func(context.Context, *member) error) (any, error) {
	members, err := s.selected(ctx, selectors)
	if err != nil {
		return nil, err
	}
	out, errs := Changed{}, make([]error, len(members))
	var doing sync.WaitGroup
	for i, m := range members {
		out.Members = append(out.Members, m.ID)
		doing.Go(func() { errs[i] = do(ctx, m) })
	}
	doing.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	// The command has succeeded even if the state can't be saved, for example on a full disk.
	if err := s.record(); err != nil {
		s.log.Warn("state not recorded", "error", err)
	}
	return out, errors.Join(errs...)
}

// eachRunning is like each, for operations that need a running process. It skips members that have exited,
// unless all of them have.
func (s *Supervisor) eachRunning(ctx context.Context, selectors []string, do func(context.Context, *member) error) (any, error) {
	members, err := s.selected(ctx, selectors)
	if err != nil {
		return nil, err
	}
	var running []string
	for _, m := range members {
		if m.Running() {
			running = append(running, m.ID)
		}
	}
	if len(running) > 0 {
		selectors = running
	}
	return s.each(ctx, selectors, do)
}

func (s *Supervisor) kill(_ context.Context, m *member) error {
	if !m.Running() {
		return fmt.Errorf("%s does not run", m.ID)
	}
	defer m.mark(false, false)
	return m.Kill()
}

func (s *Supervisor) pause(_ context.Context, m *member) error {
	if !m.Running() {
		return fmt.Errorf("%s does not run", m.ID)
	}
	if err := m.Pause(); err != nil {
		return err
	}
	m.mark(true, false)
	return nil
}

func (s *Supervisor) resume(_ context.Context, m *member) error {
	if !m.Running() {
		return fmt.Errorf("%s does not run: `postern cluster restart %[1]s%s` starts it", m.ID, DirFlag(s.cfg.Dir))
	}
	m.mark(false, false)
	return m.Resume()
}

// restart stops a process gracefully, if it runs, starts it, and waits until it is ready.
func (s *Supervisor) restart(ctx context.Context, m *member) error {
	// Clear the member's paused and leaving flags at the end, even if the start fails.
	defer m.mark(false, false)
	stopping, cancel := context.WithTimeout(ctx, stopPatience)
	defer cancel()
	if err := m.quit(stopping); err != nil {
		return err
	}
	return s.startAgain(ctx, m)
}

// revive starts the members that don't run.
func (s *Supervisor) revive(ctx context.Context) (any, error) {
	out, errs := Changed{Members: []string{}}, []error(nil)
	var stopped []*member
	for _, m := range s.list() {
		if !m.Running() {
			stopped = append(stopped, m)
			out.Members = append(out.Members, m.ID)
		}
	}
	errs = append(errs, s.launch(stopped...))
	for _, m := range stopped {
		errs = append(errs, s.awaitReady(ctx, m))
	}
	return out, errors.Join(errs...)
}

// readyPatience is how long to wait for a member to become ready after a restart. It may never be ready,
// like a node without a majority; it then keeps running anyway.
const readyPatience = 15 * time.Second

func (s *Supervisor) startAgain(ctx context.Context, m *member) error {
	if err := s.launch(m); err != nil {
		return err
	}
	return s.awaitReady(ctx, m)
}

func (s *Supervisor) awaitReady(ctx context.Context, m *member) error {
	ctx, cancel := context.WithTimeout(ctx, readyPatience)
	defer cancel()
	err := m.AwaitReady(ctx)
	if err != nil && m.Running() {
		return fmt.Errorf("%s runs, but is not ready after %s: %w", m.ID, readyPatience, m.Ready(context.WithoutCancel(ctx)))
	}
	if err != nil {
		return s.explain(m, err)
	}
	return nil
}

// Addition is a request for new members.
type Addition struct {
	Role  fault.Role `json:"role"`
	Count int        `json:"count"`
	// AZs are the availability zones of the new members. By default, zones are assigned round-robin.
	AZs []string `json:"azs"`
}

// maxMembers limits the members of a role.
const maxMembers = 64

// add starts new members, and returns when they are ready.
func (s *Supervisor) add(ctx context.Context, a Addition) (any, error) {
	if !slices.Contains([]fault.Role{fault.Node, fault.Edge, fault.DNSServer}, a.Role) {
		return nil, misuse("role %q: must be node, edge or dns", a.Role)
	}
	if a.Count < 1 || a.Count > maxMembers {
		return nil, misuse("%d members: must be 1 to %d", a.Count, maxMembers)
	}
	s.changing.Lock()
	defer s.changing.Unlock()
	out := Changed{}
	// Add members one at a time, because the existing nodes must agree to each node that joins.
	for range a.Count {
		m, err := s.enrol(a)
		if err != nil {
			return nil, err
		}
		out.Members = append(out.Members, m.ID)
		if err := s.startAgain(ctx, m); err != nil {
			return nil, err
		}
		s.mu.Lock()
		s.of(m).Joined = true
		err = s.record()
		s.mu.Unlock()
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// enrol adds a member to the state.
func (s *Supervisor) enrol(a Addition) (*member, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.state.add(a.Role)
	if len(a.AZs) > 0 {
		r.AZs = a.AZs
	}
	r.Binary = s.cfg.Binary
	var held freeport.Ports
	defer held.Release()
	if err := r.assign(&held, false); err != nil {
		s.state.Members = s.state.Members[:len(s.state.Members)-1]
		return nil, err
	}
	m := s.member(*r)
	s.members = append(s.members, m)
	s.state.summarize()
	return m, s.record()
}

// remove takes the selected members out of the cluster, stops them and deletes their data. It removes
// nothing if that would leave the cluster without a node, an edge or a DNS server.
func (s *Supervisor) remove(ctx context.Context, selection Selection) (any, error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	members, err := s.selected(ctx, selection.Targets)
	if err != nil {
		return nil, err
	}
	for _, role := range []fault.Role{fault.Node, fault.Edge, fault.DNSServer} {
		left, removed := 0, 0
		for _, m := range s.list() {
			if m.role != role {
				continue
			}
			if slices.Contains(members, m) {
				removed++
			} else {
				left++
			}
		}
		if removed > 0 && left == 0 {
			return nil, misuse("a cluster needs one member with the role %s: remove fewer members, or stop the cluster with `postern cluster down`", role)
		}
	}
	out := Changed{}
	for _, m := range members {
		if err := s.removeOne(ctx, m, selection.Force); err != nil {
			if len(out.Members) > 0 {
				err = fmt.Errorf("%w (removed before: %s)", err, strings.Join(out.Members, ", "))
			}
			return nil, err
		}
		out.Members = append(out.Members, m.ID)
	}
	return out, nil
}

func (s *Supervisor) removeOne(ctx context.Context, m *member, force bool) error {
	client, closeConn, err := s.client()
	if err != nil {
		return err
	}
	defer closeConn()
	if m.role == fault.Node {
		if err := removePeer(ctx, client, m.ID, force); err != nil {
			return fmt.Errorf("remove %s: %w", m.ID, err)
		}
	}
	stopping, cancel := context.WithTimeout(ctx, stopPatience)
	defer cancel()
	if err := m.quit(stopping); err != nil {
		return err
	}
	if m.role != fault.Node {
		if err := removePlaces(ctx, client, m.ID); err != nil {
			return err
		}
	}
	return s.forget(m)
}

// removePeer removes a node from the Raft voters. It retries while the cluster is unavailable, because a
// leader that removes itself may not learn whether it succeeded. NotFound then confirms the removal.
func removePeer(ctx context.Context, client adminv1.AdminClient, id string, force bool) error {
	ctx, cancel := context.WithTimeout(ctx, readyPatience)
	defer cancel()
	for {
		_, err := client.RemovePeer(ctx, &adminv1.RemovePeerRequest{Id: id, Force: force})
		switch status.Code(err) {
		case codes.OK, codes.NotFound:
			return nil
		case codes.Unavailable:
		default:
			return err
		}
		if !sched.Sleep(ctx, 10*pollEvery) {
			return err
		}
	}
}

// removePlaces deregisters the edge, or the name servers and resolvers, that a member ran, so that callers
// who wait for a change to propagate no longer wait for them.
func removePlaces(ctx context.Context, client adminv1.AdminClient, name string) error {
	cluster, err := client.Status(ctx, &adminv1.StatusRequest{})
	if err != nil {
		return fmt.Errorf("list places: %w", err)
	}
	for _, p := range cluster.GetPlaces() {
		if ownerOf(p.GetId()) != name {
			continue
		}
		request := &adminv1.RemovePlaceRequest{Id: p.GetId(), Force: true}
		if _, err := client.RemovePlace(ctx, request); err != nil && status.Code(err) != codes.NotFound {
			return fmt.Errorf("remove place %s: %w", p.GetId(), err)
		}
	}
	return nil
}

// forget removes a member from the state, and its files.
func (s *Supervisor) forget(m *member) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	folders := []string{s.of(m).identity(s.cfg.Dir), s.of(m).folder(s.cfg.Dir)}
	s.state.Members = slices.DeleteFunc(s.state.Members, func(r Member) bool { return r.Name == m.ID })
	s.members = slices.DeleteFunc(s.members, func(other *member) bool { return other == m })
	s.state.summarize()
	errs := []error{s.record()}
	for _, dir := range folders {
		errs = append(errs, os.RemoveAll(dir))
	}
	s.changed()
	return errors.Join(errs...)
}
