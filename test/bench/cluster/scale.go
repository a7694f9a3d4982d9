package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/posternhq/postern/test/bench/usage"
)

// These are the columns that only the table of fleet sizes has.
const (
	// idleCores is the CPU time that all three servers use while nothing changes, as a percentage of one core.
	idleCores = "idle % core"
	// resident is the resident memory of all three servers.
	resident = "MB"
)

const (
	// idleFor is how long the CPU time of idle servers is measured.
	idleFor = 3 * time.Second
	// profileFor is the duration of a CPU profile.
	profileFor = 5 * time.Second
)

// measureScale measures how the delay of a change, the idle CPU time and the memory grow with the number of edges.
//
// Unlike measurePolicy, it connects the edges of one contender at a time, to newly started servers. The heartbeats of
// 10,000 edges would otherwise slow down the other contender, and both fleets together would need more file
// descriptors than many systems allow.
func measureScale(ctx context.Context, l *lab, o options) (*table, error) {
	t := &table{
		Title:   "One changed policy by the number of edges, with one contender connected at a time",
		Columns: []string{lastEdge, known, perEdge, updates, idleCores, resident, broken},
	}
	apis := slices.Min(o.apis)
	for _, edges := range o.fleets {
		l.end()
		contenders, err := l.contenders(ctx)
		if err != nil {
			return nil, err
		}
		kind := fmt.Sprintf("%d edges", edges)
		for _, c := range contenders {
			s := c.(source)
			fmt.Fprintf(l.stderr, "scale: %s, %s\n", kind, s.name())
			turns, err := l.measureFleet(ctx, s, apis, edges)
			if err != nil {
				return nil, fmt.Errorf("%s, %s: %w", kind, s.name(), err)
			}
			for _, figures := range turns {
				t.add(kind, s.name(), figures)
			}
			// Stop the servers, so that closing their streams does not disturb the next contender.
			c.close()
			l.running = l.running[1:]
		}
		if edges >= 1000 {
			t.ratio("last of "+kind, kind, lastEdge, "postern", "etcd", atMost(nearEtcd))
		}
		t.worst("broken streams, "+kind, kind, broken, "postern", atMost(0))
	}
	l.end()
	return t, nil
}

// measureFleet connects edges to a source, and returns the figures of each round.
func (l *lab) measureFleet(ctx context.Context, s source, apis, edges int) (turns []turn, err error) {
	if err := s.fill(ctx, apis); err != nil {
		return nil, err
	}
	p, ours := s.(*postern)
	if ours {
		if err := p.certify(l.nextEdges(edges)); err != nil {
			return nil, err
		}
	}
	g, err := l.join(s, edges)
	if err != nil {
		return nil, err
	}
	defer g.edges.Close()
	if _, err := g.await(ctx, 1); err != nil {
		return nil, err
	}
	// Make one change that is not measured. After it, the edges have finished joining.
	if _, err := g.changes(ctx, 1); err != nil {
		return nil, err
	}
	ended := g.edges.ended()
	idle := idleFigures(s)
	if ours && l.o.profile != "" {
		if err := p.profile(ctx, filepath.Join(l.o.profile, fmt.Sprintf("%s-%d", p.name(), edges))); err != nil {
			return nil, err
		}
	}
	for range l.o.rounds {
		figures, err := g.changes(ctx, l.o.changes)
		if err != nil {
			return nil, err
		}
		maps.Copy(figures, idle)
		figures[broken] = float64(g.edges.ended() - ended)
		turns = append(turns, figures)
	}
	return turns, nil
}

// idleFigures measures the CPU time and the memory that a source uses while nothing changes.
func idleFigures(s source) turn {
	before := usage.Processor(s.pids()...)
	began := time.Now()
	time.Sleep(idleFor)
	used := usage.Processor(s.pids()...) - before
	figures := turn{idleCores: 100 * used.Seconds() / time.Since(began).Seconds()}
	for _, pid := range s.pids() {
		now, _ := usage.Resident(pid)
		figures[resident] += float64(now) / 1e6
	}
	return figures
}

// profile takes CPU profiles of all nodes at the same time, and writes them to PREFIX-1.pprof and so on.
func (p *postern) profile(ctx context.Context, prefix string) error {
	return inParallel(len(p.c.Nodes), func(i int) error {
		url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", p.c.Nodes[i].Admin, profileFor.Seconds())
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("get %s: %s", url, resp.Status)
		}
		data, err := io.ReadAll(resp.Body)
		if err != nil {
			return err
		}
		return os.WriteFile(fmt.Sprintf("%s-%d.pprof", prefix, i+1), data, 0o644)
	}, func() {})
}
