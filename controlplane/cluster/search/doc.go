// Package search looks for faults in package cluster. It consists only of tests.
//
// The search runs real nodes, with hashicorp/raft, raft-boltdb and gRPC, on a simulated network and in the virtual
// time of testing/synctest. A seed generates a schedule: the settings of a cluster, a random subset of the kinds of
// steps in steps_test.go, and a sequence of such steps. Clients write and read throughout. Each run checks:
//
//   - Every acknowledged write survives, and no refused write takes effect (guarantee 1).
//   - Reads and writes are linearizable (guarantee 2).
//   - Nodes have equal states at equal versions (guarantee 12).
//   - Once a majority can communicate, a write succeeds within 20 heartbeat timeouts (guarantee 16). After the last
//     fault, every member catches up.
//   - A node exits only if it is stopped or removed, and leaves no goroutine behind.
//
// `make search` runs a long search. A failure prints its seed, a shortened schedule, and the command that replays it. A
// seed fixes neither the order of goroutines nor raft's timeouts, so a replay repeats the schedule until it fails.
package search
