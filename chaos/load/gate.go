package load

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"

	"github.com/posternhq/postern/chaos/history"
)

// gateAPIs contains two REGIONAL test APIs whose resource policies keep changing, to check that edges apply the
// right policy. The two APIs take turns at denying access. An edge that stops receiving changes is therefore
// always left with one API that it wrongly allows.
type gateAPIs struct {
	ids [2]string
	mu  sync.Mutex
	// nextPolicy is the index in Policies of the next deployment.
	nextPolicy int
}

// Policy is a deployment of a resource policy to one of the two gate APIs.
type Policy struct {
	// Gate is 0 or 1.
	Gate int
	// Effect is the policy's expected effect on a request.
	Text, Effect string
}

// Policies lists the deployments that the load makes, in a cycle. Each pair first allows access to one API,
// and then revokes access to the other API.
var Policies = []Policy{
	{0, allowAllPolicy, history.Allowed},
	{1, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/live/GET/elsewhere"}]}`, history.Denied},
	{1, allowAllPolicy, history.Allowed},
	{0, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"},` +
		`{"Effect":"Deny","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"}]}`, history.Denied},
}

// deployNextPolicies makes the next two deployments in Policies. After a failure, the next call repeats the deployment.
func (l *Load) deployNextPolicies(ctx context.Context, c *client, _ int) {
	g := &l.gate
	if !g.mu.TryLock() {
		return
	}
	defer g.mu.Unlock()
	for range 2 {
		if !l.deployPolicy(ctx, c, Policies[g.nextPolicy]) {
			return
		}
		g.nextPolicy = (g.nextPolicy + 1) % len(Policies)
	}
}

// deployPolicy deploys a policy, and reports whether the deployment was acknowledged.
func (l *Load) deployPolicy(ctx context.Context, c *client, next Policy) bool {
	api := l.gate.ids[next.Gate]
	// If this fails, the policy may still have been written. That is harmless, because the next deployment
	// sets its own policy.
	if _, err := l.callAPIGateway(ctx, c.target, "PATCH", "/restapis/"+api, "", map[string]any{
		"patchOperations": []any{map[string]string{"op": "replace", "path": "/policy", "value": next.Text}},
	}, nil); err != nil {
		return false
	}
	answered := l.cfg.Record.BeginCall(c.line(history.Write, "policy/"+api, next.Effect))
	version, err := l.createDeployment(ctx, c.target, api)
	answered(func(line *history.Line) { setOutcome(line, version, err) })
	l.deleteOldDeployments(ctx, c.target, api)
	return err == nil
}

// invokePolicyAPI calls the two gate APIs in turn, and records whether the request was allowed.
func (l *Load) invokePolicyAPI(ctx context.Context, c *client, n int) {
	api := l.gate.ids[n%2]
	answered := l.cfg.Record.BeginCall(c.line(history.Enter, "policy/"+api, ""))
	resp, body, err := l.getFromEdge(ctx, apiHost(api), c.target, nil)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		recordPolicyResponse(line, resp, body)
	})
}

// recordPolicyResponse records the policy's decision. It ignores a 403 that a fault has injected, which it recognizes by the
// missing error type.
func recordPolicyResponse(line *history.Line, resp *http.Response, body []byte) {
	line.Version, _ = strconv.ParseUint(resp.Header.Get("x-postern-version"), 10, 64)
	switch {
	case resp.StatusCode == http.StatusOK:
		line.Outcome, line.Value = history.OK, history.Allowed
	case resp.StatusCode == http.StatusForbidden && resp.Header.Get("X-Amzn-Errortype") != "":
		line.Outcome, line.Value = history.OK, history.Denied
	default:
		line.Outcome, line.Error = history.Failed, fmt.Sprintf("%d %s", resp.StatusCode, body)
	}
}
