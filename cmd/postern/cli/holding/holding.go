// Package holding injects a fault for as long as a command runs, and judges its hits. `fault add` and `run` share it.
package holding

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/faults"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Cluster is the cluster that gets the faults.
type Cluster struct {
	Admin adminv1.AdminClient
	// Supervisor is nil unless `postern cluster up` has started the cluster.
	Supervisor *processes.Client
}

// Fault is a fault that is in force.
type Fault struct {
	supervision.Held
	lasting lasting
}

// lasting is an injected fault that can be kept active while a function runs.
type lasting interface {
	// during keeps the fault active while the function do runs, and then clears the fault. The result has no ID if the fault's
	// hits are unknown.
	during(ctx context.Context, do func(context.Context) error) (supervision.Held, error)
}

// Add injects a fault for a time. If that is 0, the caller must hold the fault.
func (c Cluster) Add(ctx context.Context, g *cli.Globals, wanted fault.Fault, lasts time.Duration) (*Fault, error) {
	switch {
	case wanted.Recorded():
		return c.store(ctx, g, wanted, lasts)
	case c.Supervisor == nil:
		return nil, fmt.Errorf("%s: such a fault needs a cluster that `postern cluster up` has started", wanted)
	}
	return c.impose(ctx, g, wanted, lasts)
}

// impose asks the supervisor to inject a fault.
func (c Cluster) impose(ctx context.Context, g *cli.Globals, wanted fault.Fault, lasts time.Duration) (*Fault, error) {
	added, err := c.Supervisor.AddFault(ctx, supervision.Wanted{Fault: wanted, ForMS: lasts.Milliseconds()})
	if err != nil {
		return nil, cli.Misused(err)
	}
	for _, name := range slices.Sorted(maps.Keys(added.Silent)) {
		cli.Fprintf(g.Stderr, "%s has not confirmed the fault: %s\n", name, added.Silent[name])
	}
	return &Fault{added.Fault, holder{c.Supervisor, added.Fault}}, nil
}

// store injects a fault through a node.
func (c Cluster) store(ctx context.Context, g *cli.Globals, wanted fault.Fault, lasts time.Duration) (_ *Fault, err error) {
	held := &faults.Holding{}
	if lasts == 0 {
		held, err = faults.Hold(ctx, c.Admin, wanted)
	} else {
		held.Added, err = c.Faults().Add(ctx, wanted, lasts)
	}
	if err != nil {
		return nil, err
	}
	if held.Replaced != "" {
		cli.Fprintf(g.Stderr, "note: %s\n", fault.ReplacementNote(held.Replaced))
		if wanted.Kind == fault.API && wanted.Selector.IsZero() {
			cli.Fprintln(g.Stderr, "note: to let both act together, give one of them the path '/*'")
		}
	}
	if held.CountsSeparately {
		cli.Fprintf(g.Stderr, "note: %s\n", fault.SeparateCountsNote(wanted))
	}
	return &Fault{supervision.Held{ID: held.Fault.ID, Fault: wanted, Renewed: lasts == 0, Left: lasts}, stored{held}}, nil
}

// Faults returns all the faults of the cluster.
func (c Cluster) Faults() faults.Cluster {
	all := faults.Cluster{Admin: c.Admin, CountsHits: true}
	if c.Supervisor != nil {
		all.Supervisor = c.Supervisor
	}
	return all
}

// stored is a fault that the nodes own.
type stored struct{ *faults.Holding }

func (s stored) during(ctx context.Context, do func(context.Context) error) (supervision.Held, error) {
	active, noteEnd := context.WithCancel(ctx)
	defer noteEnd()
	go func() {
		select {
		case <-s.Gone():
			noteEnd()
		case <-active.Done():
		}
	}()
	err := do(active)
	last, endErr := s.End(ctx)
	return last, errors.Join(err, endErr)
}

// UntilInterrupted holds the fault until ctx ends.
func (f *Fault) UntilInterrupted(ctx context.Context, g *cli.Globals) error {
	last, err := f.lasting.during(ctx, func(ctx context.Context) error { <-ctx.Done(); return nil })
	if last.EndedBy != "" {
		reportHits(g, last)
	}
	return err
}

// During injects a fault, holds it while a program runs, and reports its hits. It returns the program's error, or else an
// error if there are too few hits. minHits is the value of --min-hits, or nil.
func (c Cluster) During(
	ctx context.Context, g *cli.Globals, wanted fault.Fault, minHits *int64, program func(*Fault) error,
) (supervision.Held, error) {
	// Most faults need no supervisor, and Add reports its failure for the others.
	_ = c.AwaitRecovery(ctx)
	evidence := c.watch(ctx, wanted)
	f, err := c.Add(ctx, g, wanted, 0)
	if err != nil {
		evidence.beforeEnd()
		return supervision.Held{}, err
	}
	last, err := f.lasting.during(ctx, func(ctx context.Context) error {
		defer evidence.beforeEnd()
		if wanted.Kind == fault.Calls {
			defer c.reportCalls(ctx, g, f.Fault)
		}
		return program(f)
	})
	evidence.correct(&last)
	if wanted.Kind != fault.Calls {
		reportHits(g, last)
	}
	return last, cmp.Or(err, checkHits(last, *cmp.Or(minHits, new(int64(1)))))
}

// OfProgram returns the globals under which the user's program runs. With -o json, standard output is the result alone.
func OfProgram(g *cli.Globals) *cli.Globals {
	if g.Output != "json" {
		return g
	}
	redirected := *g
	redirected.Stdout = g.Stderr
	return &redirected
}

// CheckMinHits returns an error if the value of --min-hits, which may be nil, is invalid.
func CheckMinHits(minHits *int64) error {
	if minHits != nil && *minHits < 0 {
		return cli.Usagef("--min-hits %d: must be 0 or more", *minHits)
	}
	return nil
}
