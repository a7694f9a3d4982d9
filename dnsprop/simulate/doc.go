// Package simulate runs the model of dnsprop for millions of resolvers and clients. It reports when they
// see a change, and what they see before that.
//
// It is a discrete-event simulation that runs the code of the servers. Schedules and faults come from
// dnsprop/propagation, the data of an authority from dnsprop/authority, and the rules of the caches from
// dnsprop/resolver and dnsprop/client. A test of dnsprop compares each answer with that of a real Server.
//
// An authority's answer depends only on the time, and each client uses a single resolver. Resolvers
// therefore do not affect each other, and neither do changes of different names. The simulation runs one
// resolver after the other, each with its own events in order. It needs memory for one resolver with its
// clients and for the results, whatever the number of resolvers. For the same reason, the results do not
// depend on the number of goroutines: each random number is a function of the seed, the change and the
// resolver, and the results are sums.
//
// The queries of a resolver's clients are generated in time order, without an event queue. Clients that
// query at random times form a single Poisson process, and clients with the same period always query in the
// same order.
//
// Run is safe for concurrent use. It reads no clock, file or socket.
package simulate
