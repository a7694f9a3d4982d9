package lambda

import (
	"context"
	"fmt"
	"net/http"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/outage"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
)

// sufferOutages applies a function's outages to an invocation. If both results are nil, the function is called.
func (s *server) sufferOutages(ctx context.Context, v *state.View, arn, invocationType string) (*lambdav1.InvokeResponse, error) {
	// The handler of function URLs has applied the outages already.
	if invocationType == "DryRun" || envelope.IsFunctionURL(ctx) {
		return nil, nil
	}
	effect := reach.FunctionOutages(v, arn).Draw(s.cfg.Tally)
	switch {
	case invocationType == "Event":
		if effect.Dropped || effect.Status != 0 {
			// Lambda accepts an event before the function runs.
			return &lambdav1.InvokeResponse{StatusCode: new(int32(http.StatusAccepted))}, nil
		}
	case !effect.WaitDuring(ctx, func() outage.List { return reach.Outages(s.cfg.Cluster.StaleView()) }):
		return nil, apierr.New(apierr.KindUnavailable, "", "The function did not respond because of the fault %q", effect.Fault)
	case effect.Status != 0:
		return &lambdav1.InvokeResponse{
			StatusCode:      new(int32(http.StatusOK)),
			ExecutedVersion: new(latest),
			FunctionError:   new("Unhandled"),
			Payload:         fmt.Appendf(nil, `{"errorMessage":"%d %s"}`, effect.Status, http.StatusText(effect.Status)),
		}, nil
	}
	return nil, nil
}
