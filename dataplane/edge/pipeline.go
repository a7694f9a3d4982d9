package edge

import (
	"net/http"
	"time"

	"github.com/posternhq/postern/internal/vpc/hopkind"
)

// stepFunc checks one aspect of a request and fills in the fields that later steps need.
type stepFunc func(e *Edge, q *request, r *http.Request) verdict

// step is one row of the table that serves real requests and explains them in dry runs.
type step struct {
	// kind names the step in a dry run's result.
	kind string
	run  stepFunc
	// dryRun decides as run does, without side effects. If it is nil, the step is reported as unchecked.
	dryRun stepFunc
	// describe returns the subject of the step, and the detail that a dry run reports if the step passes. A step
	// without a detail is reported only if it refuses the request or is unchecked. describe may be nil.
	describe func(q *request) (subject, detail string)
}

// These are the indexes of the steps.
const (
	stepPathOutage = iota
	stepSize
	stepVersion
	stepSnapshot
	stepAPI
	stepRegionOutage
	stepStage
	stepAPIOutage
	stepMethod
	stepAuthenticate
	stepGate
	stepAuthorizer
	stepAuthorize
	stepStripSignature
	stepAPIKey
	stepThrottle
	stepValidate
	stepCache
	stepIntegration

	numSteps
)

// steps lists everything that happens to a request, in order. The first step that refuses the request determines
// the response. The last step writes the backend's response.
var steps = [numSteps]step{
	stepPathOutage:     {hopkind.Outage, sufferPathOutages, previewPathOutages, describePathDelays},
	stepSize:           {hopkind.Size, checkSize, checkSize, nil},
	stepVersion:        {hopkind.Version, waitAndCheckMinVersion, checkMinVersion, nil},
	stepSnapshot:       {hopkind.Edge, requireSnapshot, requireSnapshot, nil},
	stepAPI:            {hopkind.API, resolveAPIAndChargeConnection, resolveAPI, describeAPI},
	stepRegionOutage:   {hopkind.Outage, sufferRegionOutage, previewRegionOutage, nil},
	stepStage:          {hopkind.Stage, resolveStageAndCountCanary, resolveStage, describeStage},
	stepAPIOutage:      {hopkind.Outage, sufferAPIOutages, previewAPIOutages, describeAPIDelays},
	stepMethod:         {hopkind.Method, resolveMethodAndClaimFiles, resolveMethod, describeMethod},
	stepAuthenticate:   {hopkind.Caller, authenticate, authenticate, describeCaller},
	stepGate:           {hopkind.Policies, checkResourceAndEndpointPolicies, checkResourceAndEndpointPolicies, describeCaller},
	stepAuthorizer:     {hopkind.Authorizer, callAuthorizer, previewAuthorizer, describeAuthorizer},
	stepAuthorize:      {hopkind.Policies, authorize, authorize, describePolicies},
	stepStripSignature: {hopkind.Caller, stripSignature, stripSignature, nil},
	stepAPIKey:         {hopkind.APIKey, checkAPIKey, previewAPIKey, describeAPIKey},
	stepThrottle:       {hopkind.Throttle, consumeRateAndQuota, previewRateAndQuota, nil},
	stepValidate:       {hopkind.Validator, validateRequest, validateWithoutBody, nil},
	stepCache:          {hopkind.Cache, decideCacheUse, previewCacheUse, nil},
	stepIntegration:    {hopkind.Integration, callIntegration, previewIntegration, describeIntegration},
}

// runSteps runs the steps from first to last for a real request. It returns the first refusal, or allowed.
func (e *Edge) runSteps(q *request, r *http.Request, first, last int) verdict {
	for i := first; i <= last; i++ {
		v := steps[i].run(e, q, r)
		if q.record != nil {
			q.record.endStep(i, v)
		}
		if v != allowed {
			return v
		}
	}
	return allowed
}

// runAdmissionSteps runs every step that precedes the call of the integration. It returns the first refusal, or allowed.
func (e *Edge) runAdmissionSteps(q *request, r *http.Request) verdict {
	q.snapshot = e.current.Load()
	if v := e.runSteps(q, r, 0, stepSnapshot-1); v != allowed {
		return v
	}
	v := e.routeAndAuthorizeTimed(q, r)
	if in := e.current.Load(); q.isBodyHashed && (in != q.snapshot || e.cfg.MaxStaleness > 0) {
		// Authenticate and authorize the request again now that its body has arrived. A client can send the
		// body very slowly, and in the meantime its access key may have been revoked or the edge's
		// configuration may have become stale.
		q.resetForSnapshot(in)
		v = e.routeAndAuthorize(q, r)
	}
	if v != allowed {
		return v
	}
	return e.runSteps(q, r, stepAuthorize+1, stepIntegration-1)
}

// routeAndAuthorize routes, authenticates and authorizes the request against the configuration table in q.snapshot, and
// stops at the first refusal. The fields of q that later steps would set stay zero.
func (e *Edge) routeAndAuthorize(q *request, r *http.Request) verdict {
	return e.runSteps(q, r, stepSnapshot, stepAuthorize)
}

func (e *Edge) routeAndAuthorizeTimed(q *request, r *http.Request) verdict {
	begin := time.Now()
	v := e.routeAndAuthorize(q, r)
	e.metrics.observeEvaluation(time.Since(begin) - q.waited)
	return v
}
