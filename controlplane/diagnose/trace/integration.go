package trace

import (
	"encoding/json"
	"fmt"
	"strings"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/permission"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/headerlines"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// firstErrorStatus is the lowest HTTP status that reports an error.
const firstErrorStatus = 400

// followBackend adds to p the hops behind an API, for the request that the edge's dry run would send. The backend is
// never called, so a hop is unchecked unless the configuration decides it.
func (t *trace) followBackend(p *adminv1.ConnectionPath, run *dryRun) error {
	backend := run.result.GetBackend()
	api := t.view.Find(statev1.Type_TYPE_REST_API, "", run.result.GetDecision().GetApiId())
	switch {
	case backend == nil:
		if p.GetStatus() >= firstErrorStatus {
			detail := fmt.Sprintf("%d: the API responds with an error status", p.GetStatus())
			addHops(p, reach.Hop{Kind: hopkind.Response, Reason: hopv1.Reason_REASON_ERROR_STATUS, Detail: detail})
		}
		return nil
	case api == nil || !t.scope.MayUse(api):
		addUnchecked(p, hopkind.Server, "", "only the API's account can follow the request further")
		return nil
	case t.stopAtBackend(p, backend):
		return nil
	case placeholder.OccursIn(backend.GetFunctionArn() + backend.GetCredentials()):
		addUncheckedHop(p, reach.Hop{
			Kind: hopkind.Integration, Reason: hopv1.Reason_REASON_UNKNOWN_VALUE, Detail: "the function or the role is made up",
		})
	case backend.GetFunctionArn() != "":
		t.addFunction(p, api.GetKey(), backend.GetFunctionArn())
		t.doubtInvalidEvent(backend)
		if t.stopAtFailingFunction(p, backend.GetFunctionArn()) {
			return nil
		}
	case backend.GetService() != "":
		t.addServiceCall(p, api.GetKey(), backend)
	case backend.GetLinkId() != "":
		return t.followLink(p, api, run)
	default:
		addUnchecked(p, hopkind.Server, backend.GetHeaders()["Host"], "was not contacted")
	}
	return t.mapStatus(p, run, edgev1.BackendFailure_BACKEND_FAILURE_CONFIGURATION)
}

// mapStatus replaces the backend's status in p with the status that the API returns for it. If p has stopped without
// a response from the backend, failure says how the edge sees that.
func (t *trace) mapStatus(p *adminv1.ConnectionPath, run *dryRun, failure edgev1.BackendFailure) error {
	fromBackend := p.GetStatus()
	probe := proto.CloneOf(run.probe)
	switch {
	case fromBackend != 0:
		probe.BackendStatus = fromBackend
	case p.GetReached():
		return nil
	default:
		probe.BackendFailure = failure
	}
	result, err := t.askAgain(run, probe)
	if err != nil {
		return err
	}
	p.Status = result.GetStatus()
	mapped := fmt.Sprintf("the integration turns the backend's status %d into %d", fromBackend, p.GetStatus())
	switch {
	case !p.GetReached():
		if last := p.GetHops()[len(p.GetHops())-1]; fromBackend != 0 && p.GetStatus() != 0 && p.GetStatus() != fromBackend {
			last.Detail += " (" + mapped + ")"
			if last.GetKind() == hopkind.Response {
				last.Reason = hopv1.Reason_REASON_STATUS_REMAPPED
			}
		}
	case p.GetStatus() == 0:
		addUnchecked(p, hopkind.Response, "", "the integration's response depends on the backend's body")
	case result.GetRefusedAt() != edgev1.ProbeStep_PROBE_STEP_UNSPECIFIED:
		addHops(p, reach.Hop{
			Kind:   hopkind.Response,
			Reason: hopv1.Reason_REASON_RESPONSE_FAILS,
			Faults: stoppingStep(result).GetFaults(),
			Detail: refusalDetail(result),
		})
	case p.GetStatus() != fromBackend:
		addHops(p, reach.Hop{
			Kind:   hopkind.Response,
			Passes: p.GetStatus() < firstErrorStatus,
			Reason: hopv1.Reason_REASON_STATUS_REMAPPED,
			Detail: mapped,
		})
	}
	return nil
}

// addServiceCall adds the hops of a call to another AWS service. The code that makes such calls decides them.
func (t *trace) addServiceCall(p *adminv1.ConnectionPath, api *statev1.Key, backend *edgev1.BackendRequest) {
	hop := reach.Hop{Kind: hopkind.Permission, Subject: backend.GetCredentials()}
	if permission.UsesCaller(backend.GetCredentials()) || t.cfg.AuthorizeServiceCall == nil {
		addUnchecked(p, hop.Kind, hop.Subject, "the service checks the credentials when it is called")
		return
	}
	call := &syncv1.CallServiceRequest{
		Account:     api.GetAccount(),
		ApiRegion:   api.GetRegion(),
		ApiId:       api.GetId(),
		Credentials: backend.GetCredentials(),
		Region:      backend.GetRegion(),
		Service:     backend.GetService(),
		Method:      backend.GetMethod(),
		Target:      requestURI(backend.GetUrl()),
		Body:        backend.GetBody(),
	}
	for name, value := range backend.GetHeaders() {
		if name != "Host" {
			for _, line := range headerlines.Values(value) {
				call.Headers = append(call.Headers, &syncv1.Header{Name: name, Value: []byte(line)})
			}
		}
	}
	t.doubtPostToObject(call)
	refusal, err := t.cfg.AuthorizeServiceCall(call, !backend.GetIncomplete())
	switch {
	case err != nil:
		hop.Kind = hopkind.Integration
		hop.Detail = status.Convert(err).Message()
		for _, attached := range status.Convert(err).Details() {
			if stated, ok := attached.(*adminv1.Hop); ok {
				hop.Reason = stated.GetReason()
				hop.Faults = stated.GetFaults()
			}
		}
		if hop.Reason == hopv1.Reason_REASON_NO_SERVICE {
			t.doubtIfDenied(call)
		}
		addHops(p, hop)
	case backend.GetIncomplete():
		addUnchecked(p, hop.Kind, hop.Subject, "whether the policies allow the call depends on data that a dry run lacks, such as the body")
		t.doubtIfDenied(call)
	case refusal != nil:
		hop.Detail = fmt.Sprintf("%s responds with %d: %s", backend.GetService(), refusal.GetStatus(), strings.TrimSpace(string(refusal.GetBody())))
		if hidesMissingObject(call, refusal) {
			hop.Reason = hopv1.Reason_REASON_NO_OBJECT
			hop.Detail = "the object does not exist, so " + hop.Detail
		}
		addHops(p, hop)
		p.Status = uint32(refusal.GetStatus())
	default:
		hop.Passes = true
		hop.Detail = "may make the call"
		addHops(p, hop)
		addUnchecked(p, hopkind.Server, backend.GetService(), "was not contacted")
	}
}

// doubtInvalidEvent adds a doubt if Lambda would refuse the event of a dry run. Other requests may yield valid events.
func (t *trace) doubtInvalidEvent(backend *edgev1.BackendRequest) {
	if len(backend.GetBody()) == 0 || json.Valid(backend.GetBody()) {
		return
	}
	t.methodDoubts = append(t.methodDoubts, leniency.Doubt{
		Name: "invalid-event",
		Text: fmt.Sprintf("The request template yields an event that is not JSON, so Lambda does not run the function %s. "+
			"Correct the template, unless real requests fill it in.", execution.KeyOf(backend.GetFunctionArn()).ID),
		IsGap: true,
	})
}

// doubtPostToObject adds a doubt if a call posts to an object of S3 without a sub-resource, such as ?uploads.
func (t *trace) doubtPostToObject(call *syncv1.CallServiceRequest) {
	_, key, isS3 := mapping.S3Object(call.GetService(), call.GetTarget())
	if !isS3 || key == "" || call.GetMethod() != "POST" || strings.Contains(call.GetTarget(), "?") {
		return
	}
	t.methodDoubts = append(t.methodDoubts, leniency.Doubt{
		Name:  "integration-denied",
		Text:  "S3 refuses a POST to an object that has no query. Set the integration's HTTP method to GET, PUT or DELETE.",
		IsGap: true,
	})
}

// doubtIfDenied adds a doubt if a service denies a call that AWS may allow. The complete call may name another resource,
// and a resource that Postern lacks may have a policy of its own.
func (t *trace) doubtIfDenied(call *syncv1.CallServiceRequest) {
	refusal, err := t.cfg.AuthorizeServiceCall(call, true)
	if refusal == nil {
		return
	}
	reason := fmt.Sprint("status ", refusal.GetStatus())
	if action := refusal.GetDeniedAction(); action != "" {
		reason = "not authorized to perform: " + action
	}
	text := fmt.Sprintf("For a request without a body, %s refuses the call of the role %s: %s. "+
		"Allow the call, unless the body names another resource.", call.GetService(), call.GetCredentials(), reason)
	if err != nil {
		text = fmt.Sprintf("The integration's role %s is %s. Allow the call, unless the resource's own policy allows it, "+
			"or the role's policies match the real resource.", call.GetCredentials(), reason)
	}
	t.methodDoubts = append(t.methodDoubts, leniency.Doubt{Name: "integration-denied", Text: text, IsGap: true})
}

// hidesMissingObject reports whether S3 has denied a call for an object because the caller may not learn that it is missing.
func hidesMissingObject(call *syncv1.CallServiceRequest, refusal *syncv1.CallServiceResponse) bool {
	_, key, isS3 := mapping.S3Object(call.GetService(), call.GetTarget())
	return isS3 && key != "" && refusal.GetDeniedAction() == "s3:ListBucket"
}

// addFunction adds the hops of a Lambda function that API Gateway may invoke.
func (t *trace) addFunction(p *adminv1.ConnectionPath, api *statev1.Key, arn string) {
	hop, unchecked := t.checkFunction(api, arn)
	if unchecked != "" {
		addUnchecked(p, hopkind.Server, hop.Subject, unchecked)
		return
	}
	if !hop.Passes {
		hop.Detail = "500: " + hop.Detail
	}
	if addHops(p, hop); p.GetReached() {
		addUnchecked(p, hopkind.Server, hop.Subject, "the function's result is known only when it is invoked")
	}
}

// failingAuthorizers returns the functions of the dry runs' authorizers that Lambda would refuse to invoke, by ARN,
// each with the reason.
func (t *trace) failingAuthorizers(results []*edgev1.ProbeResult) map[string]string {
	failing := map[string]string{}
	for _, r := range results {
		arn := r.GetAuthorizerFunctionArn()
		api := t.view.Find(statev1.Type_TYPE_REST_API, "", r.GetDecision().GetApiId())
		if arn == "" || api == nil || !t.scope.MayUse(api) {
			continue
		}
		if hop, unchecked := t.checkFunction(api.GetKey(), arn); unchecked == "" && !hop.Passes {
			failing[arn] = hop.Detail
		}
	}
	return failing
}

// checkFunction returns a hop that says whether Lambda would run the function of an API's integration or authorizer.
// If the configuration does not decide that, unchecked says why, and the hop only names the function.
func (t *trace) checkFunction(api *statev1.Key, arn string) (hop reach.Hop, unchecked string) {
	name, qualifier := lambda.Split(arn)
	hop = reach.Hop{Kind: hopkind.Integration, Subject: name}
	if _, registered := lambda.CompileEndpoints(t.view.Settings().GetFunctions()).Find(arn); registered {
		return hop, "runs on a server that was registered for it, which was not contacted"
	}
	key := state.Key{Type: statev1.Type_TYPE_FUNCTION, Account: api.GetAccount(), Region: api.GetRegion(), ID: name}
	if parts := strings.SplitN(arn, ":", 6); len(parts) == 6 {
		key.Region = parts[3]
		key.Account = parts[4]
	}
	root := t.view.Get(key)
	if key.Account != api.GetAccount() && (root == nil || !t.scope.MayUse(root)) {
		return hop, "is a function of account " + key.Account
	}
	version := execution.Version(t.view, root, qualifier)
	reserved := root.GetFunction().GetReservedConcurrency()
	_, roleErr := execution.Role(t.view, key.Account, key.Region, version.GetFunction().GetConfiguration().GetRole())
	switch {
	case version == nil:
		hop.Detail = "the function " + arn + " does not exist. Deploy it, or run it with postern function serve"
	case reserved == 0 && root.GetFunction().ReservedConcurrency != nil:
		hop.Detail = "the function's reserved concurrency is 0"
	case roleErr != nil:
		hop.Detail = roleErr.Error()
		hop = reach.Lenient(t.view, hop)
	default:
		hop.Passes = true
		hop.Detail = "is deployed, and API Gateway can invoke it"
		t.doubtHandler(version)
	}
	return hop, ""
}
