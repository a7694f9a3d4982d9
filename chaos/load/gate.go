package load

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"

	"github.com/posternhq/postern/chaos/history"
)

// gate is a REGIONAL test API whose resource policy changes with each deployment, to check that edges
// enforce the policy of the version that they serve.
type gate struct {
	id     string
	turn   sync.Mutex
	number int
}

// Policies lists the resource policies that the load deploys in turn to one of its APIs (see gate), each
// with its expected effect on a request.
var Policies = []struct{ Text, Effect string }{
	{everyone, history.Allowed},
	{`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/live/GET/elsewhere"}]}`, history.Denied},
	{everyone, history.Allowed},
	{`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"},` +
		`{"Effect":"Deny","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"}]}`, history.Denied},
}

// governed is the position, in each cycle of 20 client operations, at which a client deploys the next
// resource policy to the policy test API (gate). The other test API (shop) is deployed at position 0, so
// the two deployments don't coincide.
const governed = 10

// govern deploys the next resource policy in Policies to the API that tests policy enforcement (see gate).
func (l *Load) govern(ctx context.Context, c *client, n int) {
	g := &l.gate
	if n%20 != governed || !g.turn.TryLock() {
		return
	}
	defer g.turn.Unlock()
	g.number++
	next := Policies[g.number%len(Policies)]
	// If this fails, the policy may still have been written. That is harmless, because the next deployment
	// sets its own policy.
	if _, err := l.aws(ctx, c.at, "PATCH", "/restapis/"+g.id, "", map[string]any{
		"patchOperations": []any{map[string]string{"op": "replace", "path": "/policy", "value": next.Text}},
	}, nil); err != nil {
		return
	}
	answered := l.cfg.Record.Call(history.Line{
		Kind:   history.Write,
		Client: c.name,
		Target: c.at.Name,
		Key:    "policy/" + g.id,
		Value:  next.Effect,
	})
	version, err := l.publish(ctx, c.at, g.id)
	answered(func(line *history.Line) { ended(line, version, err) })
}

// enter calls the gate API, whose policy keeps changing, and records whether the request was allowed.
func (l *Load) enter(ctx context.Context, c *client, n int) {
	if n%2 != 0 {
		return
	}
	answered := l.cfg.Record.Call(history.Line{Kind: history.Enter, Client: c.name, Target: c.at.Name, Key: "policy/" + l.gate.id})
	resp, body, err := l.get(ctx, host(l.gate.id), at(c.at), nil)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		line.Version, _ = strconv.ParseUint(resp.Header.Get("x-postern-version"), 10, 64)
		switch resp.StatusCode {
		case http.StatusOK:
			line.Outcome, line.Value = history.OK, history.Allowed
		case http.StatusForbidden:
			line.Outcome, line.Value = history.OK, history.Denied
		default:
			line.Outcome, line.Error = history.Failed, fmt.Sprintf("%d %s", resp.StatusCode, body)
		}
	})
}
