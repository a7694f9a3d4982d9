// Package state holds the replicated state: every record that the cluster has
// agreed on, in a table for each record type, with immutable Views of them.
//
// Store.Apply is the whole replicated state machine. It is deterministic: its
// effect depends only on the entries applied so far, so all replicas at the
// same index hold the same records and have the same Hash.
//
// Concurrency guarantees:
//
//  1. Apply and Restore must be called by one goroutine at a time (raft's FSM
//     loop).
//  2. All other methods may be called from any goroutine at any time and never
//     wait for Apply.
//  3. A View never changes. Successive calls of Store.View never return an
//     older View.
//  4. A channel obtained from Watch before a View is closed once there is a
//     newer View. It may be closed early, but never late.
//  5. Views share records, so nobody may modify a record that a View returned.
//
// Not guaranteed: that a watcher sees every View (it skips to the newest), or
// that Changed reaches back further than a bounded log.
//
// Records may be sealed (see Seal). A Store that can't open one stops, so sealing
// does not make replicas differ.
//
// The package depends on neither raft, gRPC, a clock nor randomness. Package
// controlplane/service decides which records a write changes.
package state
