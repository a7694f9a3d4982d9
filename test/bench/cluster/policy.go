package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/test/bench/usage"
)

// Columns of the table of changes.
const (
	lastEdge = "last edge ms"
	perEdge  = "CPU µs/edge"
	updates  = "updates/edge"
	// known is the column for the time until the cluster knows that the last edge has the change.
	known = "known ms"
)

const (
	// settle is the time after which a change has no further effects.
	settle = 100 * time.Millisecond
	// bigForXDS limits the total number of resources over all edges. Above this limit, go-control-plane needs gigabytes
	// of memory and minutes of time.
	bigForXDS = 2_000_000
	// oneMessage is the limit for the average number of messages that an edge receives per change. It is
	// slightly above 1, because an edge that reconnects receives a second message.
	oneMessage = 1.05
	// nearEtcd is the goal for the time until the last edge has a change, as a multiple of the time of an etcd watch.
	nearEtcd = 1.2
)

// servedSource is a configuration server that runs in a child process of this benchmark.
type servedSource interface {
	source
	close()
}

// sources starts all configuration sources that are not already running. APIs are never removed, so a source with more
// APIs than the case needs is replaced.
func (l *lab) sources(ctx context.Context, apis int) (all []source, err error) {
	if l.apis > apis {
		l.end()
	}
	l.apis = apis
	contenders, err := l.contenders(ctx)
	if err != nil {
		return nil, err
	}
	for _, c := range contenders {
		all = append(all, c.(source))
	}
	if l.peers == nil {
		for _, kind := range l.o.peers {
			if kind == "etcd" {
				// The source is already running.
				continue
			}
			s, err := startServed(ctx, l, kind)
			if err != nil {
				return nil, err
			}
			if kind == "bare" {
				l.peers = append(l.peers, &bare{served: s, like: contenders[0].(*postern)})
			} else {
				l.peers = append(l.peers, xds{s})
			}
		}
	}
	for _, p := range l.peers {
		all = append(all, p)
	}
	return all, nil
}

// measurePolicy measures how long it takes until a changed policy has reached the last of
// many edges.
func measurePolicy(ctx context.Context, l *lab, o options) (*table, error) {
	t := &table{Title: "One changed policy until the last edge has it", Columns: []string{lastEdge, known, perEdge, updates, timesBare}}
	for _, apis := range o.apis {
		all, err := l.sources(ctx, apis)
		if err != nil {
			return nil, err
		}
		for _, edges := range o.edges {
			kind := fmt.Sprintf("%d APIs, %d edges", apis, edges)
			fleets, err := l.fleets(ctx, all, apis, edges)
			for round := 0; err == nil && round < o.rounds; round++ {
				fmt.Fprintf(l.stderr, "policy, round %d of %d: %s\n", round+1, o.rounds, kind)
				for _, f := range fleets {
					var figures turn
					if figures, err = f.changes(ctx, o.changes); err != nil {
						break
					}
					t.add(kind, f.source.name(), figures)
				}
			}
			if err = errors.Join(err, dissolve(ctx, fleets)); err != nil {
				return nil, fmt.Errorf("%s: %w", kind, err)
			}
			t.ratio("last edge, "+kind, kind, lastEdge, "postern", "etcd", atMost(nearEtcd))
			t.ratio("CPU, "+kind, kind, perEdge, "postern", "etcd", atMost(1))
			t.figure("updates an edge, "+kind, kind, updates, "postern", atMost(oneMessage))
			if apis == 1000 && edges == 1000 {
				t.ratio("last edge, "+kind, kind, lastEdge, "postern", "go-control-plane", atMost(0.1))
			}
		}
	}
	few, many := slices.Min(o.apis), slices.Max(o.apis)
	for _, edges := range o.edges {
		if few < many {
			t.flat(
				fmt.Sprintf("last of %d edges, %d APIs, times %d APIs", edges, many, few),
				fmt.Sprintf("%d APIs, %d edges", many, edges),
				fmt.Sprintf("%d APIs, %d edges", few, edges),
			)
		}
	}
	return t, nil
}

// flat adds a goal that the benchmark case kind takes at most 20% longer than the case base, to check that
// the time does not grow with size.
func (t *table) flat(what, kind, base string) {
	t.goals = append(t.goals, func() {
		if a, b := t.row(kind, "postern"), t.row(base, "postern"); a != nil && b != nil {
			t.goal(what, a.Median[lastEdge]/b.Median[lastEdge], atMost(1.2))
		}
	})
}

// fleets connects edges to all sources and waits until the edges have the complete configuration.
func (l *lab) fleets(ctx context.Context, all []source, apis, edges int) (fleets []*group, err error) {
	for _, s := range all {
		if _, ok := s.(xds); ok && apis*edges > bigForXDS {
			continue
		}
		fmt.Fprintf(l.stderr, "policy: %d edges join %s with %d APIs\n", edges, s.name(), apis)
		if err := s.fill(ctx, apis); err != nil {
			return fleets, fmt.Errorf("%s: %w", s.name(), err)
		}
		g, err := l.join(s, edges)
		if err != nil {
			return fleets, err
		}
		fleets = append(fleets, g)
		if _, err := g.await(ctx, 1); err != nil {
			return fleets, err
		}
	}
	return fleets, nil
}

// changes applies n changes one after another.
func (f *group) changes(ctx context.Context, n int) (turn, error) {
	var took, confirmed []time.Duration
	messages, used := int64(0), time.Duration(0)
	for range n {
		change, err := f.source.next(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.source.name(), err)
		}
		if p, ok := f.source.(*postern); ok {
			// Preparing the change was a write, whose version the edges also acknowledge. Keep that work out of the
			// measurement.
			if err := p.confirm(ctx, 0); err != nil {
				return nil, fmt.Errorf("%s: %w", p.name(), err)
			}
		}
		time.Sleep(settle)
		received := f.edges.updates()
		before, began := usage.Processor(f.source.pids()...), time.Now()
		version, err := change(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.source.name(), err)
		}
		last, err := f.await(ctx, version)
		if err != nil {
			return nil, err
		}
		if p, ok := f.source.(*postern); ok {
			if err := p.confirm(ctx, version); err != nil {
				return nil, fmt.Errorf("%s: %w", p.name(), err)
			}
			confirmed = append(confirmed, time.Since(began))
		}
		time.Sleep(settle)
		used += usage.Processor(f.source.pids()...) - before
		messages += f.edges.updates() - received
		took = append(took, last.Sub(began))
	}
	figures := turn{
		lastEdge: ms(percentile(took, 0.5)), updates: float64(messages) / float64(n*len(f.ids)),
		perEdge: float64(used.Microseconds()) / float64(n*len(f.ids)),
	}
	if len(confirmed) > 0 {
		figures[known] = ms(percentile(confirmed, 0.5))
	}
	return figures, nil
}
