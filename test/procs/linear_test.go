package procs_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/linearize"
	"github.com/posternhq/postern/test/tenant"
)

// TestLinearizable checks guarantee 2 with real processes. Clients read and write
// the descriptions of a few APIs, each time at any node, while leaders are killed
// and paused. Some order of these operations must explain every answer.
func TestLinearizable(t *testing.T) {
	const registers, clients = 6, 8
	c := start(t, clusters.Config{Nodes: 3, ShortHeartbeat: true, Edges: 1})
	var apis [registers]string
	for i := range apis {
		var made struct{ ID string }
		if _, err := aws(within(t, patience), c.Nodes[0], "POST", "/restapis", map[string]any{"name": fmt.Sprint("register ", i)}, &made); err != nil {
			t.Fatal(err)
		}
		apis[i] = made.ID
	}
	history := linearize.NewRecorder()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var group errgroup.Group
	// Clients avoid a node that hangs. Otherwise all of them would soon wait for it.
	var hung atomic.Pointer[processes.Process]
	for client := range clients {
		group.Go(func() error {
			for n := 0; ctx.Err() == nil; n++ {
				node := c.Nodes[rand.IntN(len(c.Nodes))]
				if !node.Running() || node == hung.Load() {
					continue
				}
				api := apis[rand.IntN(registers)]
				// Operations that have begun may finish, so that few outcomes stay unknown.
				one, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				err := operate(one, history, client, node, api, fmt.Sprintf("%d-%d", client, n))
				cancel()
				if err != nil {
					return err
				}
			}
			return nil
		})
	}
	more := func(n int) {
		t.Helper()
		goal := history.Len() + n
		eventually(t, "operations", func() error {
			if done := history.Len(); done < goal {
				return fmt.Errorf("%d of %d", done, goal)
			}
			return nil
		})
	}
	more(200)
	for _, pause := range []bool{false, true, false} {
		leader, err := c.Leader(within(t, patience))
		if err != nil {
			t.Fatal(err)
		}
		if pause {
			hung.Store(leader)
			err = leader.Pause()
		} else {
			err = leader.Kill()
		}
		if err != nil {
			t.Fatal(err)
		}
		more(200)
		if pause {
			// From now on, clients use the node again, before it knows that it is no longer the leader.
			hung.Store(nil)
			err = leader.Resume()
		} else {
			err = clusters.StartAll(within(t, patience), leader)
		}
		if err != nil {
			t.Fatal(err)
		}
		more(100)
	}
	stop()
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	if err := history.Check(patience); err != nil {
		t.Error(err)
	}
	t.Logf("%d operations on %d registers", history.Len(), registers)
}

// operate performs and records one read or write. The AWS front does not return
// the version of a register, so all versions are recorded as 0, and only the
// values are checked.
func operate(ctx context.Context, history *linearize.Recorder, client int, node *processes.Process, api, value string) error {
	if rand.IntN(2) == 0 {
		answered := history.Call(client, linearize.Input{Key: api, Kind: linearize.Read})
		var got struct{ Description string }
		if _, err := aws(ctx, node, "GET", "/restapis/"+api, nil, &got); err != nil {
			return outcome(err, func() { answered(linearize.Output{Unknown: true}) })
		}
		answered(linearize.Output{Value: got.Description})
		return nil
	}
	answered := history.Call(client, linearize.Input{Key: api, Kind: linearize.Write, Value: value})
	_, err := aws(ctx, node, "PATCH", "/restapis/"+api, map[string]any{
		"patchOperations": []any{map[string]string{"op": "replace", "path": "/description", "value": value}},
	}, nil)
	if err != nil {
		return outcome(err, func() { answered(linearize.Output{Unknown: true}) })
	}
	answered(linearize.Output{})
	return nil
}

// outcome interprets an error or a missing response. It calls open to record an unknown outcome.
func outcome(err error, open func()) error {
	var refused *tenant.Error
	if errors.As(err, &refused) {
		switch {
		case refused.Status == 409 || refused.Status == 429:
			return nil // The write lost a race and had no effect.
		case refused.Status/100 == 4:
			return err
		}
	}
	open()
	return nil
}
