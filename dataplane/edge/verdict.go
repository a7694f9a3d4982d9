package edge

import (
	"github.com/posternhq/postern/internal/outage"
)

// verdict is the result of checking a request: allowed, or the reason for refusing it. For every verdict
// except allowed, the edge writes the response itself.
type verdict uint8

const (
	allowed verdict = iota
	noSnapshot
	snapshotStale
	badMinIndex
	versionBehind
	tooManyWaiting
	notAdmitted
	unknownAPI
	noBasePathMapping
	wrongEndpoint
	wrongRegion
	wrongServerName
	reservedPath
	unknownStage
	endpointDisabled
	noRoute
	domainDeny
	domainSilent
	domainEndpointDeny
	missingToken
	badAuthorization
	badSignature
	unknownAccessKey
	expiredToken
	authorizerBroken
	authorizerFailed
	unauthorized
	cognitoTokenExpired
	tokenInsufficient
	authorizerDeny
	authorizerSilent
	policyDeny
	policySilent
	endpointDeny
	endpointSilent
	identityDeny
	identitySilent
	boundaryDeny
	boundarySilent
	sessionDeny
	sessionSilent
	arnTooLong
	// The following verdicts come from checks that run after the request has been authorized.
	noAPIKey
	throttled
	quotaExceeded
	shareUsedUp
	headersTooLong
	urlTooLong
	malformedQuery
	bodyTooLong
	uploadTooSlow
	eventTooLong
	missingParameters
	bodyInvalid
	invalidationDenied
	misconfigured
	unsupportedMediaType
	backendTimeout
	backendNetwork
	responseTooLong
	overloaded
	badPayload
	functionFailed
	functionMalformed
	injectedByOutage

	numVerdicts
)

// firstFault is the first verdict that means a failure rather than a denial. For this and all later
// verdicts, the request was allowed but then failed, for example with a backend timeout.
const firstFault = misconfigured

// reply is a response that the edge generates itself. The API Gateway Developer Guide, "Gateway response
// types for API Gateway", lists the status codes; most error types and bodies are as observed on AWS. That
// includes the spacing in the bodies: responses from before the integration have no space after the colon,
// and later responses have one.
type reply struct {
	status    int
	errorType string
	// kind is the gateway response type, such as ACCESS_DENIED, under which an API can customize the reply.
	// It is empty if the reply is sent before the API is known, or has no equivalent on AWS.
	kind string
	// body is the fixed response body. It is empty if the body has to be built for each request.
	body string
}

// refusal describes how the edge responds to and reports a verdict.
type refusal struct {
	reply
	// result is the value of the label in postern_edge_decisions_total.
	result string
	// reason says in logs and explanations why the request was refused.
	reason string
}

const (
	bodyForbidden = `{"message":"Forbidden"}`
	// staleCause is part of the response, because AWS has no such state, and a bare 403 would look like a policy's.
	staleCause   = "this edge has had no contact with the control plane for longer than its --max-staleness"
	bodyInternal = `{"message": "Internal server error"}`
)

// Replies that several verdicts share.
var (
	forbidden             = reply{403, "ForbiddenException", "", bodyForbidden}
	forbiddenAsStale      = reply{403, "ForbiddenException", "", `{"message":"Forbidden: ` + staleCause + `"}`}
	missingAuthentication = reply{403, "MissingAuthenticationTokenException", "MISSING_AUTHENTICATION_TOKEN",
		`{"message":"Missing Authentication Token"}`}
	accessDenied       = reply{403, "AccessDeniedException", "ACCESS_DENIED", ""}
	versionMissing     = reply{503, "ServiceUnavailableException", "", ""}
	uriTooLong         = reply{414, "", "", `{"message":"Request URI too long"}`}
	configurationError = reply{500, "InternalServerErrorException", "API_CONFIGURATION_ERROR", bodyInternal}
)

var refusals = [numVerdicts]refusal{
	allowed:           {result: "allow"},
	injectedByOutage:  {reply{503, "", "", outage.Body}, "outage", "an outage affects the request"},
	noSnapshot:        {forbidden, "unready", "there is no snapshot"},
	snapshotStale:     {forbiddenAsStale, "stale", "the snapshot is older than max-staleness"},
	unknownAPI:        {forbidden, "forbidden", "the request does not name an existing API"},
	noBasePathMapping: {forbidden, "forbidden", "the domain name has no base path mapping for the path"},
	wrongEndpoint:     {forbidden, "forbidden", "the API is not served at the endpoint that received the request"},
	wrongRegion:       {forbidden, "forbidden", "the API is in another region than the host name or the VPC endpoint"},
	wrongServerName: {forbidden, "forbidden",
		"the API's endpointAccessMode is STRICT, and the Host header differs from the name in the TLS handshake"},
	reservedPath:       {reply{200, "", "", "healthy"}, "forbidden", "AWS answers /ping and /sping itself"},
	unknownStage:       {forbidden, "forbidden", "the API has no such stage"},
	endpointDisabled:   {forbidden, "forbidden", "the API's default endpoint is disabled"},
	noRoute:            {missingAuthentication, "no_route", "no resource has this path and method"},
	domainDeny:         {forbidden, "domain_explicit_deny", "the policy of the private domain name denies"},
	domainSilent:       {forbidden, "domain_implicit_deny", "the policy of the private domain name does not allow"},
	domainEndpointDeny: {forbidden, "domain_endpoint_deny", "the endpoint policy does not allow the private domain name"},
	badMinIndex: {reply{400, "BadRequestException", "", `{"message":"x-postern-min-index must be a single version number"}`},
		"invalid", "the header x-postern-min-index is malformed"},
	versionBehind:  {versionMissing, "behind", "the version in x-postern-min-index did not arrive in time"},
	tooManyWaiting: {versionMissing, "behind", "too many requests are waiting for the version in their x-postern-min-index"},
	notAdmitted:    {forbidden, "forbidden", "the endpoint's security groups or network ACLs no longer admit the connection"},
	missingToken:   {missingAuthentication, "unauthenticated", "the method requires a signature"},
	badAuthorization: {reply{403, "IncompleteSignatureException", "INVALID_SIGNATURE", ""},
		"unauthenticated", "the signature is incomplete"},
	badSignature: {reply{403, "InvalidSignatureException", "INVALID_SIGNATURE", ""},
		"unauthenticated", "the signature is invalid"},
	unknownAccessKey: {reply{403, "UnrecognizedClientException", "DEFAULT_4XX",
		`{"message":"The security token included in the request is invalid."}`},
		"unauthenticated", "the credentials can't be verified"},
	expiredToken: {reply{403, "ExpiredTokenException", "EXPIRED_TOKEN",
		`{"message":"The security token included in the request is expired"}`},
		"unauthenticated", "the session has expired"},
	authorizerBroken: {reply{500, "AuthorizerConfigurationException", "AUTHORIZER_CONFIGURATION_ERROR", `{"message":null}`},
		"authorizer", "the method's authorizer can't be used"},
	authorizerFailed: {reply{500, "AuthorizerConfigurationException", "AUTHORIZER_FAILURE", `{"message":null}`},
		"authorizer", "the authorizer's function failed, or its answer is malformed"},
	unauthorized: {reply{401, "UnauthorizedException", "UNAUTHORIZED", `{"message":"Unauthorized"}`},
		"unauthenticated", "the authorizer does not know the caller"},
	cognitoTokenExpired: {reply{401, "UnauthorizedException", "UNAUTHORIZED", `{"message":"The incoming token has expired"}`},
		"unauthenticated", "the token of a user pool has expired"},
	tokenInsufficient: {reply{403, "AccessDeniedException", "ACCESS_DENIED", `{"Message":"Access Denied"}`},
		"authorizer_implicit_deny", "the token lacks a scope of the method, or fails a claim rule"},
	authorizerDeny: {accessDenied, "authorizer_explicit_deny", "the authorizer's policy denies"},
	authorizerSilent: {reply{403, "AccessDeniedException", "ACCESS_DENIED", `{"Message":"User is not authorized to access this resource"}`},
		"authorizer_implicit_deny", "the authorizer's policy does not allow"},
	policyDeny:     {accessDenied, "explicit_deny", "the resource policy denies"},
	policySilent:   {accessDenied, "implicit_deny", "the resource policy does not allow"},
	endpointDeny:   {accessDenied, "endpoint_explicit_deny", "the endpoint policy denies"},
	endpointSilent: {accessDenied, "endpoint_implicit_deny", "the endpoint policy does not allow"},
	identityDeny:   {accessDenied, "identity_explicit_deny", "a policy of the caller denies"},
	identitySilent: {accessDenied, "identity_implicit_deny", "no policy of the caller allows"},
	boundaryDeny:   {accessDenied, "boundary_explicit_deny", "the caller's permissions boundary denies"},
	boundarySilent: {accessDenied, "boundary_implicit_deny", "the caller's permissions boundary does not allow"},
	sessionDeny:    {accessDenied, "session_explicit_deny", "a session policy denies"},
	sessionSilent:  {accessDenied, "session_implicit_deny", "no session policy allows"},
	arnTooLong:     {uriTooLong, "too_long", "the ARN of the request is too long"},
	noAPIKey: {reply{403, "ForbiddenException", "INVALID_API_KEY", bodyForbidden},
		"api_key", "the method requires an API key"},
	throttled: {reply{429, "TooManyRequestsException", "THROTTLED", `{"message":"Too Many Requests"}`},
		"throttled", "too many requests"},
	quotaExceeded: {reply{429, "LimitExceededException", "QUOTA_EXCEEDED", `{"message":"Limit Exceeded"}`},
		"quota", "the quota is used up"},
	shareUsedUp: {reply{503, "ServiceUnavailableException", "", `{"message":"Service Unavailable"}`},
		"busy", "the API has used up its share of the edge"},
	headersTooLong: {reply{431, "", "", `{"message":"Request Header Fields Too Large"}`},
		"too_long", "the headers are too long"},
	urlTooLong:     {uriTooLong, "too_long", "the URL is too long"},
	malformedQuery: {reply{status: 400}, "invalid", "the query is malformed"},
	bodyTooLong: {reply{413, "RequestTooLargeException", "REQUEST_TOO_LARGE", "HTTP content length exceeded 10485760 bytes."},
		"too_long", "the body is too long"},
	uploadTooSlow: {reply{408, "", "", `{"message":"Request Timeout"}`},
		"too_long", "the body did not arrive within 60 seconds"},
	eventTooLong: {reply{413, "RequestTooLargeException", "REQUEST_TOO_LARGE", `{"message":"Request Too Long"}`},
		"too_long", "the request is too long for a function"},
	missingParameters: {reply{400, "BadRequestException", "BAD_REQUEST_PARAMETERS", ""},
		"invalid", "required parameters are missing"},
	bodyInvalid: {reply{400, "BadRequestException", "BAD_REQUEST_BODY", `{"message": "Invalid request body"}`},
		"invalid", "the body is malformed"},
	invalidationDenied: {missingAuthentication, "cache_control", "the caller may not renew a response in the stage's cache"},
	misconfigured:      {configurationError, "allow", "the integration is misconfigured"},
	unsupportedMediaType: {reply{415, "BadRequestException", "UNSUPPORTED_MEDIA_TYPE", `{"message": "Unsupported Media Type"}`},
		"allow", "no request template matches the content type"},
	backendTimeout: {reply{504, "InternalServerErrorException", "INTEGRATION_TIMEOUT", `{"message": "Endpoint request timed out"}`},
		"allow", "the backend did not answer in time"},
	backendNetwork: {reply{504, "InternalServerErrorException", "INTEGRATION_FAILURE",
		`{"message": "Network error communicating with endpoint"}`},
		"allow", "the backend could not be reached, or did not respond"},
	responseTooLong: {configurationError, "allow", "the backend's response is too long"},
	overloaded: {reply{503, "ServiceUnavailableException", "", `{"message": "Service Unavailable"}`},
		"allow", "the edge is overloaded"},
	functionFailed: {reply{502, "InternalServerErrorException", "INTEGRATION_FAILURE", bodyInternal},
		"allow", "the function failed"},
	functionMalformed: {reply{502, "InternalServerErrorException", "DEFAULT_5XX", bodyInternal},
		"allow", "the function's answer is malformed"},
	badPayload: {reply{400, "BadRequestException", "DEFAULT_4XX", `{"message": "Could not process payload"}`},
		"allow", "the request template reads a body that is not JSON"},
}
