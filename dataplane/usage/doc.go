// Package usage enforces the rate limits of API methods and the quotas of clients with API keys.
//
// Counters survive changes of the edge's configuration. They are stored under the method's key,
// api/stage/resource/verb, until the API is deleted. So a deployment or a new stage variable does not reset
// any client's allowance. A new limit applies from the next call on, and does not restore allowance that
// was already used.
//
// The limits come from the configuration (package compile). They apply to all edges together, but each edge
// decides without asking the others. An edge allows its equal share of a rate limit (Throttles), and as
// much of a quota as the control plane has not yet seen used (Counts).
//
// Everything is safe for concurrent use.
package usage
