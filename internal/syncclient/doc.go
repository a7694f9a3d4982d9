// Package syncclient implements the client side of EdgeSync. It delivers the
// newest snapshot of one domain to the process that serves it, and tells the
// control plane which version the process shows.
//
// Guarantees:
//
//  1. Install is called by one goroutine and only with verified updates: every
//     body matches its hash, the whole set matches the announced hash, and a
//     server of the cluster has signed that hash. Anything else is NACKed and
//     changes nothing.
//  2. The index of an update is never below that of the one before, across
//     reconnects, servers and, with a data folder, restarts: an update is on
//     disk before it is installed, and installed before it is acknowledged.
//     If the disk fails or hangs, the cache is deleted instead. A restart
//     before that deletion has succeeded can go back (see disk.go).
//     Only an Update.Rewind, at the move to a restored cluster, returns to 0.
//  3. With a data folder, the first Install comes from the cache, before any
//     server is contacted, but is not served before Config.Start.
//     A cache torn by a crash is used up to its last
//     verified state. A cache that provably contained a later version than can
//     be read is dropped. The cache is encrypted, since it contains the signing
//     keys sent to edges.
//  4. Freshness is measured from the instant at which this client sent a
//     message that the leader has since confirmed, never from the arrival of a
//     response: a response read late from a buffer proves nothing.
//  5. A slow transfer is not given up: a server counts as silent only if no
//     bytes arrive. Without contact to the cluster's leader, a server is left
//     for one that has it, if there is any.
//  6. The client follows one cluster, and leaves it only for a cluster that was
//     restored later. It takes no snapshot, lease, query or removal from any other.
//
// The package manages the stream, reconnects, and the data folder (instance
// number, cluster, cache, removal marker). Its callers interpret resources, supply the
// functions for dialling and verification, and ensure that no other process uses the folder.
package syncclient
