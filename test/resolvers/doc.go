// Package resolvers compares the resolvers of dnsprop with real resolvers: unbound, Knot Resolver and PowerDNS
// Recursor, which run as separate processes. All resolvers receive the same queries at the same times, and query
// Postern's authoritative servers for the same zones. The test advances one clock for all of them.
//
// Each generated history covers a few names and determines the changes, the failures, the passing of time and the
// queries. Answers, their TTLs, and the caching of negative answers and failures must be the same, or differ in a way
// that is listed with its reason. A listed difference that never occurs is also an error.
package resolvers
