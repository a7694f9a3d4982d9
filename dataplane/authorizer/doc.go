// Package authorizer implements an API's authorizers for the edge. It extracts the caller's identity from a
// request, builds the event for a Lambda authorizer, and parses that function's response. It also verifies
// user pool tokens, and caches the results of both kinds of authorizer.
//
// A Lambda authorizer's result is a policy, which is evaluated again for each request. A result that was
// cached for one method can therefore deny another. Cached results survive updates of the edge's
// configuration.
//
// The package does not invoke functions or handle HTTP itself.
package authorizer
