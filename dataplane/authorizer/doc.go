// Package authorizer implements an API's authorizers for the edge: it extracts the caller's identity from a
// request, builds the event for a function, parses the function's response or verifies a user pool token,
// and caches the answers.
//
// An answer is a policy that is evaluated again for each request, so the answer cached for one method can
// deny another. Cached answers outlive the edge's tables.
//
// The package calls no function itself, and knows no HTTP.
package authorizer
