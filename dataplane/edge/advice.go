package edge

// advice suggests a fix for each refusal that is not caused by a policy.
var advice = [firstFault]string{
	noSnapshot:     "Wait until the edge has received its first snapshot. postern status shows its progress.",
	snapshotStale:  "Restore the edge's connection to the control plane, or start it with a larger --max-staleness.",
	badMinIndex:    "Send x-postern-min-index once, with the x-postern-version of a write as its value.",
	versionBehind:  "Try again, if possible at another edge. postern status shows the newest version, and why an edge is behind.",
	tooManyWaiting: "Try again, if possible at another edge. postern status shows the newest version, and why an edge is behind.",
	notAdmitted:    "Let the endpoint's security groups and network ACLs allow the client. postern vpc why shows which rule is missing.",
	unknownAPI: "Check the API's id in the host name. Through an endpoint's own name, the id must be in the header x-apigw-api-id. " +
		"A new API is known once postern wait --latest returns.",
	noBasePathMapping: "Create a base path mapping or a routing rule of the domain name for this request.",
	wrongEndpoint: "Call a private API through a VPC endpoint for execute-api, and any other API from outside of it. " +
		"In a VPC that has an endpoint with private DNS, the usual names of all APIs lead to that endpoint.",
	wrongRegion: "Call the API by the name of its own region, through an endpoint there.",
	wrongServerName: "Call the API by one of its own names, so that the handshake and the Host header agree, " +
		"or set endpointAccessMode to BASIC.",
	reservedPath:       "Use another path: AWS reserves /ping and /sping for its health checks.",
	unknownStage:       "Deploy the API to this stage, or correct the first part of the path, which must be the name of a stage.",
	endpointDisabled:   "Call the API by its custom domain name, or set disableExecuteApiEndpoint to false and deploy again.",
	noRoute:            "Check path and method: the method must exist in the deployment that the stage has. If it is newer, deploy again.",
	domainDeny:         "Change the policy of the private domain name, which must allow execute-api:Invoke for the name's ARN.",
	domainSilent:       "Change the policy of the private domain name, which must allow execute-api:Invoke for the name's ARN.",
	domainEndpointDeny: "Let the policy of the VPC endpoint allow execute-api:Invoke for the ARN of the private domain name.",
	missingToken: "Sign the request with Signature Version 4 for the service execute-api, " +
		"or set the method's authorization to NONE and deploy again.",
	badAuthorization: "Sign the request with Signature Version 4. " +
		"A client that sends another kind of Authorization header needs a method with an authorizer.",
	badSignature: "Sign exactly what is sent: method, host, path, query and body. " +
		"The service is execute-api, and the region that of the API.",
	unknownAccessKey:    "Sign with an access key that exists and is active. Temporary credentials also need their session token.",
	expiredToken:        "Get new temporary credentials.",
	authorizerBroken:    "Correct the method's authorizer, and deploy again.",
	authorizerFailed:    "Correct the authorizer's function. The execution log of the stage has its answer.",
	unauthorized:        "Send what the authorizer asks for, such as a valid token in the Authorization header.",
	tokenInsufficient:   "Get a token with one of the method's scopes, and with the claims that the authorizer requires.",
	cognitoTokenExpired: "Get a new token from the user pool.",
	arnTooLong:          "Use a shorter path: with the API's ARN before it, it must have at most 1,600 bytes.",
	noAPIKey: "Send the value of an API key in the header x-api-key. " +
		"The key must be enabled, and belong to a usage plan that has this stage.",
	throttled:          "Call less often, or raise the limits of the method, of the usage plan or of the account.",
	quotaExceeded:      "Wait for the next period of the quota, or raise the quota of the usage plan.",
	shareUsedUp:        "Try again. The edge's log names the resource that has run short.",
	headersTooLong:     "Send fewer or shorter headers: 10,240 bytes in all, for a private API 8,000.",
	urlTooLong:         "Send a shorter URL: 10,240 bytes, for private and edge-optimized APIs 8,192.",
	uploadTooSlow:      "Send the whole request within 60 seconds.",
	bodyTooLong:        "Send at most 10 MB.",
	eventTooLong:       "Send less: a function's event can have at most 6 MB.",
	malformedQuery:     "In the query, write a percent sign as %25, a vertical bar as %7C, and braces as %7B and %7D.",
	missingParameters:  "Send the parameters that the method requires.",
	bodyInvalid:        "Send a body that matches the method's model.",
	invalidationDenied: "Leave out the header Cache-Control, or sign as a caller that may do execute-api:InvalidateCache.",
}
