// Package usage enforces the rate limits of methods and the quotas of clients with API keys.
//
// An edge replaces its table with every change, but the counters survive: they are stored under the
// method's key, api/stage/resource/verb, until the API is deleted. So a deployment or a new stage variable
// does not reset any client's allowance. A new limit applies from the next call on, and does not refill
// what was already used.
//
// The limits themselves come from the table (package compile). They apply to all edges together, but each
// edge decides alone: it allows its share of a rate (Throttles), and the part of a quota that the control
// plane does not know to be used (Counts).
//
// Everything is safe for concurrent use.
package usage
