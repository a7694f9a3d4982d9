package labhttp

import (
	"context"
	"net/http"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/faults"
	"github.com/posternhq/postern/internal/fault"
)

// confirmPatience is how long a process may take to confirm a change of its faults. A missing confirmation fails the
// request, so the limit allows for a busy machine.
const confirmPatience = 10 * time.Second

func (c call) faults() faults.Cluster {
	return faults.Cluster{Admin: c.admin, Supervisor: c.Supervisor, Patience: confirmPatience, CountsHits: true}
}

// listFaults is `postern fault list`.
func (c call) listFaults(ctx context.Context) (Response, error) {
	list, err := c.faults().List(ctx)
	return Response{Status: http.StatusOK, Body: map[string]any{"faults": list}}, err
}

// addFault is `postern fault add`.
func (c call) addFault(ctx context.Context) (Response, error) {
	var args struct {
		Fault string `json:"fault"`
		ForMS *int64 `json:"for_ms"`
	}
	if err := c.decode(&args); err != nil {
		return Response{}, err
	}
	if args.Fault == "" {
		return Response{}, apierr.BadRequest(`The fault is missing: send a body such as {"fault": "dns ns1 down"}`)
	}
	wanted, err := fault.Parse(args.Fault)
	if err != nil {
		return Response{}, apierr.BadRequest("%v", err)
	}
	lasts, err := duration("for_ms", args.ForMS, 0)
	if err != nil {
		return Response{}, err
	}
	added, err := c.faults().Add(ctx, wanted, lasts)
	body := struct {
		faults.Added
		Message string `json:"message,omitempty"`
	}{Added: added}
	if len(added.Silent) > 0 {
		body.Message = "The fault was added, but some processes have not confirmed it"
		return Response{Status: http.StatusGatewayTimeout, Body: body}, err
	}
	return Response{Status: http.StatusOK, Body: body}, err
}

// clearFaults is `postern fault clear`.
func (c call) clearFaults(ctx context.Context, ids ...string) (Response, error) {
	// Reject arguments, so that a request with an ID in its body does not clear all faults.
	if err := c.decode(&struct{}{}); err != nil {
		return Response{}, err
	}
	cleared, err := c.faults().Clear(ctx, ids...)
	body := struct {
		faults.Cleared
		Message string `json:"message,omitempty"`
	}{Cleared: cleared}
	if len(cleared.Silent) > 0 {
		body.Message = "Some processes have not confirmed the end of the faults"
		return Response{Status: http.StatusGatewayTimeout, Body: body}, err
	}
	return Response{Status: http.StatusOK, Body: body}, err
}
