// Package cluster implements consensus. A Node owns the *raft.Raft with its log
// and raft snapshots, the transport, the membership and the read index.
// DESIGN.md describes the design and its invariants.
//
// Concurrency guarantees:
//
//  1. Every method may be called from any goroutine at any time. Before and
//     after Run, methods that need raft return an error.
//  2. Propose does not read its Txn after it has returned.
//  3. Propose returns without an error only after a majority has the Txn on
//     disk, at Result.Index, and StaleView of this node shows its effect.
//  4. ReadView shows every write that any node acknowledged before the call.
//  5. Run returns after all goroutines that it started.
//
// The content of writes is up to controlplane/service, the effect of an entry
// to controlplane/state, and forwarding writes to the leader to
// controlplane/api/rpc.
package cluster
