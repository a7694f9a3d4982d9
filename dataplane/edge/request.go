package edge

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/dataplane/authorizer"
	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/dataplane/vpce"
	"github.com/posternhq/postern/internal/aws/routingrule"
	"github.com/posternhq/postern/internal/aws/sigv4"
	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/internal/requestclass"
)

// request is the state of one request. The structs are pooled and reused, because routing and authorizing a
// request (Edge.routeAndAuthorize) must not allocate.
type request struct {
	snapshot *servingSnapshot
	arrival  *vpce.Arrival
	endpoint *compile.Endpoint
	vpc      *compile.VPC
	// domain is the custom domain name of the request, or nil if the request names the API by its ID.
	domain *compile.Domain
	// rule is the domain's routing rule that matched, or nil.
	rule *routingrule.Rule
	// basePath is the base path of the domain's mapping or rule that matched.
	basePath string
	api      *compile.API
	// stageName is the name of the stage that the path or the base path mapping gives.
	stageName string
	stage     *compile.Stage
	// canaryDraw is the random number that chooses between a stage and its canary. It is 0 until it is drawn.
	canaryDraw float64
	method     *compile.Method
	params     route.Params
	// path is the undecoded path, including the stage.
	path string
	// pathAfterStage is the undecoded path after the stage, including its leading slash.
	pathAfterStage string
	time           time.Time
	// minIndexValues holds the values of the header x-postern-min-index, and minIndex is the parsed value: the
	// oldest version that may decide the request. It is 0 if any version may.
	minIndexValues []string
	minIndex       uint64

	policy  policy.Request
	scratch [512]byte

	// evaluated is true once policies were evaluated; policies holds the result of
	// each, outcome the combined one.
	evaluated bool
	policies  policy.Combination
	outcome   policy.Outcome

	// These fields are for signed requests. claimedCaller is the owner of the access key that the request names;
	// if the edge doesn't know the key, only the key's ID is set. caller equals claimedCaller once the signature
	// is verified.
	verifier      sigv4.Verifier
	claimedCaller *compile.Caller
	caller        *compile.Caller
	principal     *compile.Principal
	// decidingPolicy holds the index of the identity policy and of the session policy that determined the result,
	// in the caller's lists of those policies. It is -1 if no policy did.
	decidingPolicy struct{ identity, session int }
	// authorization is the result of the method's authorizer.
	authorization *authorizer.Answer
	// authorizerLatency is how long this request waited for the authorizer's function.
	authorizerLatency time.Duration
	// calledAuthorizer is true if the authorizer's function ran for this request.
	calledAuthorizer bool
	// leftAuthorizer is true if the client has disconnected while it waited for the authorizer, including for a call that
	// another request has started.
	leftAuthorizer bool
	// authorizerFailedCheck is true if a cached result allowed the request, but a check called the authorizer, which did not.
	authorizerFailedCheck bool
	// client identifies the caller of a method that requires an API key, and apiKey is the key's value.
	client compile.Client
	apiKey string
	// signatureError is the error message for an invalid signature.
	signatureError string
	// bodySum is valid if isBodyHashed is true.
	bodySum      sigv4.Payload
	isBodyHashed bool
	// waited is how long the decision has waited for the client's body and for authorizers.
	waited time.Duration

	// body is nil if the request has no body.
	body   *spool.Request
	shared *sharedResources
	turns  fairshare.Ticket
	// files is the claim to the sockets with which the request calls its authorizer and its backend.
	files fairshare.Claim
	// functionLimit is set if calls had to wait for a process of the function or of the authorizer.
	functionLimit requestclass.FunctionLimit

	// The remaining fields are for the backend call and the response.
	// httpRequest is set before the first step.
	httpRequest    *http.Request
	originalMethod string
	outgoing       integration.Call
	// publicListeners is the edge's Config.PublicAddr, where an integration reaches the cluster's own APIs.
	publicListeners string
	out             responseRecorder
	cache           cacheUse
	// refused is set when the gateway itself responds, and gives the reason.
	refused verdict
	// decisionID is the ID under which the request's denial is stored.
	decisionID string
	// completed is true once the whole response has been written.
	completed bool
	// undispatched is the edge's counter that includes this request. It is nil after Dispatch.
	undispatched *atomic.Int64
	// pendingCanaryRequest is where the request is counted if its stage has a canary.
	canaryTicket pendingCanaryRequest
	// record collects the data for the stage's logs. It is nil if the stage has logging disabled.
	record *logRecord
	// injected is the reply with which an outage replaces the response. Its status is 0 if there is none.
	injected reply
	// fault is the text of the last outage that has affected the request before its integration.
	fault string
	// hasMetAPIOutages keeps a request that is authorized twice from meeting those outages twice.
	hasMetAPIOutages bool
	// hasForwardedHeaders is true once addForwardedHeaders has added its headers.
	hasForwardedHeaders bool
	missingParams       []string
	// reason holds the detailed cause of a refusal or failure, for the log.
	reason string
	// integrationFailed is true if the integration was called, and no response of its backend has arrived.
	integrationFailed bool
	// functionError is set if a proxy integration's function has failed, or has returned a malformed response.
	functionError *mapping.FunctionError

	// probe is set if the request is a dry run.
	probe *probe

	requestID  string
	extendedID string
}

// resetForSnapshot resets the request so that it can be authorized again, against the configuration table in.
// It keeps the data that was already received from the client.
func (q *request) resetForSnapshot(in *servingSnapshot) {
	q.canaryTicket.cancel()
	q.files.Release()
	*q = request{
		snapshot: in, arrival: q.arrival, time: q.time, requestID: q.requestID, extendedID: q.extendedID,
		verifier: q.verifier, out: q.out, body: q.body, httpRequest: q.httpRequest, originalMethod: q.originalMethod,
		record: q.record, canaryDraw: q.canaryDraw, minIndex: q.minIndex, calledAuthorizer: q.calledAuthorizer,
		bodySum: q.bodySum, isBodyHashed: q.isBodyHashed, undispatched: q.undispatched, hasMetAPIOutages: q.hasMetAPIOutages,
		fault: q.fault,
	}
}

// reset clears the request for reuse, so that the pool does not keep its data alive. It keeps the signature
// verifier, which holds only its own buffers. Their size is bounded by the size of the request line and
// headers.
func (q *request) reset() {
	q.files.Release()
	*q = request{verifier: q.verifier}
}
