package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// group is a set of edges connected to one source.
type group struct {
	source source
	edges  edges
	ids    []string
}

// join starts edges that the source doesn't know yet.
func (l *lab) join(s source, n int) (*group, error) {
	names := l.nextEdges(n)
	all, err := s.join(l.prefix(), n)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.name(), err)
	}
	l.joined++
	return &group{s, all, names}, nil
}

// prefix returns the ID prefix of the edges that join next.
func (l *lab) prefix() string { return fmt.Sprintf("e%d-", l.joined) }

// nextEdges returns the ids of the n edges that join next.
func (l *lab) nextEdges(n int) (all []string) {
	for i := range n {
		all = append(all, l.prefix()+strconv.Itoa(i))
	}
	return all
}

// await returns the time at which the last edge received a version. Every edge has version 1 or later once its initial
// sync is complete.
func (g *group) await(ctx context.Context, version uint64) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, last, err := g.edges.Await(ctx, version)
	if err != nil {
		err = fmt.Errorf("%s: %w", g.source.name(), err)
	}
	return last, err
}

// dissolve stops the edges and removes them from any cluster that keeps records of them.
func dissolve(ctx context.Context, all []*group) (err error) {
	for _, g := range all {
		g.edges.Close()
		if p, ok := g.source.(*postern); ok {
			err = errors.Join(err, p.dismiss(ctx, g.ids))
		}
	}
	return err
}
