package edge

import (
	"context"
	"sync"
)

// usualProcesses is the number of calls that a function handles at a time by default.
const usualProcesses = 10

// authorizerCalls counts the calls in flight of each authorizer's function. The zero value is ready for use.
type authorizerCalls struct {
	mu       sync.Mutex
	inFlight map[string]int
}

// begin returns the context for a call of a function.
//
// A call that probably gets a process at once outlives its client, because ending it would save no work, and its cached answer
// serves the client's retry. Any further call ends with its client, so that a busy function works only for clients that wait.
func (c *authorizerCalls) begin(client context.Context, function string) (_ context.Context, end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.inFlight == nil {
		c.inFlight = map[string]int{}
	}
	c.inFlight[function]++
	if c.inFlight[function] <= usualProcesses {
		client = context.WithoutCancel(client)
	}
	return client, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.inFlight[function]--
		if c.inFlight[function] == 0 {
			delete(c.inFlight, function)
		}
	}
}
