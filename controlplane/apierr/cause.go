package apierr

// Cause distinguishes errors to which AWS gives the same code, so that no caller has to search their messages. gRPC
// carries it in the error's details, and HTTP in the header [CauseHeader]. Most errors have no cause.
type Cause string

// CauseHeader is the HTTP response header that holds an error's Cause.
const CauseHeader = "X-Postern-Cause"

// The values cross process boundaries, and must not change.
const (
	// CauseCannotCommit means that no majority of the nodes stores the leader's writes.
	CauseCannotCommit Cause = "cannot-commit"
	// CauseContentLost means that no reachable node has the content of a stored object.
	CauseContentLost Cause = "content-lost"
	// CauseInjected means that a fault has refused the call, which has had no effect.
	CauseInjected Cause = "injected"
	// CauseMalformedARN means that a member which must be the ARN of a load balancer or a target group is none.
	CauseMalformedARN Cause = "malformed-arn"
	// CauseNoResourcePolicy means that a private API cannot be deployed without a resource policy.
	CauseNoResourcePolicy Cause = "no-resource-policy"
	// CauseNotPrivate means that a setting requires a private API.
	CauseNotPrivate Cause = "not-private"
	// CauseNoUpdates means that the update of a stack would change nothing.
	CauseNoUpdates Cause = "no-updates"
	// CauseOtherCluster means that two nodes have the data of different clusters.
	CauseOtherCluster Cause = "other-cluster"
	// CauseUnknownAPI means that an API mapping names an API that is none of the account's REST APIs.
	CauseUnknownAPI Cause = "unknown-api"
	// CauseUnknownAttribute means that Fn::GetAtt names an attribute that the resource's type lacks.
	CauseUnknownAttribute Cause = "unknown-attribute"
)

// WithCause returns a copy of the error with a cause.
func (e *Error) WithCause(cause Cause) *Error {
	with := *e
	with.Cause = cause
	return &with
}

// CauseOf returns the cause of an error, which may have crossed a gRPC connection. It returns "" if there is none.
func CauseOf(err error) Cause {
	if err == nil {
		return ""
	}
	return FromGRPC(err).Cause
}
