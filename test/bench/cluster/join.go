package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/posternhq/postern/test/bench/usage"
)

// These are the columns of the table for edges that join, in addition to the column perEdge.
const (
	lastJoined = "last edge s"
	peak       = "peak MB/process"
	elections  = "elections"
	broken     = "broken streams"
)

// joining is one benchmark case: how many edges join at the same time, and how many APIs each must receive.
type joining struct{ apis, edges int }

func parseJoins(list string) (all []joining, err error) {
	for text := range strings.SplitSeq(list, ",") {
		apis, edges, _ := strings.Cut(text, ":")
		pair, err := numbers(apis + "," + edges)
		if err != nil {
			return nil, fmt.Errorf("%q is no APIS:EDGES: %w", text, err)
		}
		all = append(all, joining{pair[0], pair[1]})
	}
	return all, nil
}

// measureJoin measures how long many new edges take to receive the complete configuration.
func measureJoin(ctx context.Context, l *lab, o options) (*table, error) {
	t := &table{
		Title:   "New edges that join at the same time, until the last one is complete",
		Columns: []string{lastJoined, perEdge, updates, peak, elections, broken, timesBare},
	}
	for _, j := range o.joins {
		all, err := l.sources(ctx, j.apis)
		if err != nil {
			return nil, err
		}
		kind := fmt.Sprintf("%d edges, %d APIs", j.edges, j.apis)
		for round := range o.rounds {
			for _, s := range all {
				if _, ok := s.(*etcd); ok {
					// Skip etcd, whose clients first read and then watch, which is not comparable.
					continue
				}
				fmt.Fprintf(l.stderr, "join, round %d of %d: %s, %s\n", round+1, o.rounds, kind, s.name())
				figures, err := l.measureJoin(ctx, s, j)
				if err != nil {
					return nil, fmt.Errorf("%s, %s: %w", kind, s.name(), err)
				}
				t.add(kind, s.name(), figures)
			}
		}
		t.ratio("last of "+kind, kind, lastJoined, "postern", "go-control-plane", atMost(0.2))
		t.figure("elections, "+kind, kind, elections, "postern", atMost(0))
	}
	return t, nil
}

func (l *lab) measureJoin(ctx context.Context, s source, j joining) (turn, error) {
	if err := s.fill(ctx, j.apis); err != nil {
		return nil, err
	}
	figures := turn{}
	p, ours := s.(*postern)
	if ours {
		// Create the edges' certificates first, so that this is not measured.
		if err := p.certify(l.nextEdges(j.edges)); err != nil {
			return nil, err
		}
		term, err := p.term(ctx)
		if err != nil {
			return nil, err
		}
		figures[elections] = -term
	}
	usage.ForgetPeak(s.pids()...)
	used, began := usage.Processor(s.pids()...), time.Now()
	g, err := l.join(s, j.edges)
	if err != nil {
		return nil, err
	}
	last, err := g.await(ctx, 1)
	used = usage.Processor(s.pids()...) - used
	figures[lastJoined], figures[broken] = last.Sub(began).Seconds(), float64(g.edges.ended())
	figures[perEdge] = float64(used.Microseconds()) / float64(j.edges)
	figures[updates] = float64(g.edges.updates()) / float64(j.edges)
	for _, pid := range s.pids() {
		_, most := usage.Resident(pid)
		figures[peak] = max(figures[peak], float64(most)/1e6)
	}
	if ours && err == nil {
		var term float64
		term, err = p.term(ctx)
		figures[elections] += term
	}
	return figures, errors.Join(err, dissolve(ctx, []*group{g}))
}
