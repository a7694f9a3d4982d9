package edge

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/posternhq/postern/dataplane/authorizer"
	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/outage"
)

// authorizerCall obtains the answer of a Lambda authorizer for one request.
type authorizerCall struct {
	edge     *Edge
	q        *request
	r        *http.Request
	in       *mapping.Input
	identity []string
}

// obtainAnswer returns a cached result, or calls the function. Concurrent requests of one caller share that call, but the
// function's outages apply to each request separately. Otherwise one injected error would fail several requests, and count as
// only one hit.
func (c *authorizerCall) obtainAnswer(freshness authorizer.Freshness) (*authorizer.Answer, error) {
	plan := c.q.method.Authorizer
	answers := c.edge.authorizers
	var effect outage.Effect
	if outages := c.q.snapshot.Outages().OfFunction(plan.Function); len(outages) > 0 && !answers.Has(plan, c.identity, freshness) {
		effect = outages.DrawFor(c.r, c.edge.cfg.Tally)
	}
	hasNoResult := effect.Dropped || effect.Status != 0 || effect.Delay >= authorizer.Timeout
	if hasNoResult || !plan.IsCached() {
		return c.ask(c.r.Context(), authorizer.Timeout, effect)
	}
	// Sleep for the whole delay, and call the function, even if the client disconnects. A later retry then finds the result in
	// the cache.
	time.Sleep(effect.Delay)
	answer, err := answers.Of(plan, c.identity, freshness, func() (*authorizer.Answer, error) {
		return c.ask(context.WithoutCancel(c.r.Context()), authorizer.Timeout-effect.Delay, outage.Effect{})
	})
	c.q.authorizerLatency += effect.Delay
	return answer, err
}

// ask sends the request's event to the function, and parses the result. It applies the given effect of outages to that call.
func (c *authorizerCall) ask(ctx context.Context, timeout time.Duration, effect outage.Effect) (*authorizer.Answer, error) {
	q := c.q
	plan := q.method.Authorizer
	event, err := plan.Event(c.in, c.identity, string(q.policy.Resource))
	if err != nil {
		return nil, err
	}
	q.calledAuthorizer = true
	asked := time.Now()
	function := q.authorizerCallInput(c.r)
	function.Drawn = effect
	said, fault, err := c.edge.cfg.Backends.Invoke(ctx, timeout, function, lambda.Call{ARN: plan.Function, Payload: event})
	q.authorizerLatency = time.Since(asked)
	if fault == integration.Aborted {
		return nil, errors.New("the client has disconnected")
	}
	if fault == integration.Timeout {
		err = fmt.Errorf("the function was slow or busy, and did not respond within %v: %w", authorizer.Timeout, err)
	}
	if fault != integration.None {
		c.edge.reportAuthorizerCall(q, fault, nil)
		return nil, err
	}
	answer, err := authorizer.Parse(said)
	if said.Failed {
		c.edge.reportAuthorizerCall(q, fault, nil)
	} else {
		c.edge.reportAuthorizerCall(q, fault, err)
	}
	return answer, err
}
