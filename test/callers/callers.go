// Package callers sends continuous requests to the nodes of a cluster, for tests that stop, upgrade or break processes
// in the meantime. It reports which calls failed and which acknowledged writes were lost.
package callers

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/posternhq/postern/test/poll"
	"github.com/posternhq/postern/test/tenant"
)

// patience is the timeout for one call, long enough for a loaded machine.
const patience = time.Minute

// Callers is a set of clients that write and read continuously, each at its own node. A caller whose node refuses
// connections moves to the next node. Every other error counts as a broken call, because the caller cannot know whether
// the call took effect.
type Callers struct {
	addresses []string
	// pause is the time between two calls of a caller.
	pause time.Duration
	// client keeps a connection open for each caller, so that the test notices if a node closes a connection that is in
	// use.
	client  *http.Client
	running context.Context
	end     context.CancelFunc
	group   sync.WaitGroup
	calls   atomic.Int64

	mu sync.Mutex
	// made is the set of API names whose creation was acknowledged.
	made   map[string]bool
	broken []error
}

// Start starts n callers that send requests to the AWS API listeners at addresses. The callers stop when the test ends.
func Start(t *testing.T, addresses []string, n int) *Callers { return StartPaced(t, addresses, n, 0) }

// StartPaced is like Start, but each caller pauses between its calls. Without a pause, the callers use all of the
// machine's CPU time, which suits only short tests.
func StartPaced(t *testing.T, addresses []string, n int, pause time.Duration) *Callers {
	c := &Callers{
		addresses: addresses, pause: pause, made: map[string]bool{},
		client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: n}},
	}
	c.running, c.end = context.WithCancel(t.Context())
	t.Cleanup(c.Stop)
	for i := range n {
		c.group.Go(func() {
			at := i
			for serial := 0; c.running.Err() == nil; serial++ {
				at = c.call(at, fmt.Sprintf("c%d-%d", i, serial), serial%4 == 3)
				time.Sleep(c.pause)
			}
		})
	}
	return c
}

// Also adds a caller that runs call repeatedly. The name identifies the call in the report if it fails.
func (c *Callers) Also(name string, call func(context.Context) error) {
	c.group.Go(func() {
		for c.running.Err() == nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(c.running), patience)
			if err := call(ctx); err != nil {
				c.broke(fmt.Errorf("%s: %w", name, err))
			}
			cancel()
			time.Sleep(c.pause)
		}
	})
}

func (c *Callers) broke(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.broken = append(c.broken, err)
}

// call sends one request to the first address that accepts connections, starting at index at, and returns the index of
// that address.
func (c *Callers) call(at int, name string, read bool) int {
	for {
		address := c.addresses[at%len(c.addresses)]
		err := c.one(address, name, read)
		if !errors.Is(err, syscall.ECONNREFUSED) {
			if err != nil {
				c.broke(fmt.Errorf("%s at %s: %w", name, address, err))
			}
			return at
		}
		at++
		select {
		case <-c.running.Done():
			return at
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (c *Callers) one(address, name string, read bool) error {
	// Stopping the callers must not cancel a call that is in progress.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.running), patience)
	defer cancel()
	if read {
		_, err := tenant.AWS(ctx, c.client, address, "GET", "/restapis?limit=1", nil, nil)
		c.calls.Add(1)
		return err
	}
	_, err := tenant.AWS(ctx, c.client, address, "POST", "/restapis", map[string]any{"name": name}, nil)
	if err == nil {
		c.mu.Lock()
		c.made[name] = true
		c.mu.Unlock()
	}
	c.calls.Add(1)
	return err
}

// More waits for n more calls.
func (c *Callers) More(t *testing.T, n int64) {
	t.Helper()
	goal := c.calls.Load() + n
	poll.Until(t, fmt.Sprintf("%d more calls", n), func() bool { return c.calls.Load() >= goal })
}

// Stop stops the callers, once their last calls have ended.
func (c *Callers) Stop() {
	c.end()
	c.group.Wait()
}

// CheckUnbroken reports the broken calls. The callers must have been stopped.
func (c *Callers) CheckUnbroken(t *testing.T) {
	t.Helper()
	for i, err := range c.broken {
		if i == 10 {
			t.Errorf("and %d more", len(c.broken)-i)
			break
		}
		t.Error(err)
	}
	t.Logf("%d calls, %d broken, %d acknowledged writes", c.calls.Load(), len(c.broken), len(c.made))
}

// CheckKept reports acknowledged writes that are missing at a node or that took effect twice. The callers must have
// been stopped.
func (c *Callers) CheckKept(t *testing.T, address string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	times := map[string]int{}
	for position := ""; ; {
		var page struct {
			Item     []struct{ Name string }
			Position string
		}
		if _, err := tenant.AWS(
			ctx, c.client, address, "GET", "/restapis?limit=500&position="+url.QueryEscape(position), nil,
			&page,
		); err != nil {
			t.Fatal(err)
		}
		for _, item := range page.Item {
			if times[item.Name]++; times[item.Name] == 2 {
				t.Errorf("%s was made twice", item.Name)
			}
		}
		if position = page.Position; position == "" {
			break
		}
	}
	if len(c.made) == 0 {
		t.Error("no write was acknowledged")
	}
	for name := range c.made {
		if times[name] == 0 {
			t.Errorf("the acknowledged API %s is lost", name)
		}
	}
}
