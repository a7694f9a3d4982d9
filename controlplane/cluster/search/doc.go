// Package search looks for bugs in package cluster. It consists only of tests.
//
// The search runs real nodes, with hashicorp/raft, raft-boltdb and gRPC, on a simulated network and in the virtual
// time of testing/synctest. A seed generates a schedule: the settings of a cluster, a random subset of the kinds of
// steps in steps_test.go, and a sequence of such steps. Clients write and read throughout. Each run checks:
//
//   - Every acknowledged write survives, and no refused write takes effect (guarantee 1).
//   - Reads and writes are linearizable (guarantee 2).
//   - Nodes have equal states at equal versions (guarantee 12).
//   - Once a majority can communicate, a write succeeds within 20 heartbeat timeouts (guarantee 16). After the last
//     fault, every member catches up, and votes unless it was made a non-voter.
//   - A node exits only if it is stopped or removed, and leaves no goroutine behind.
//   - Raft's invariants hold at each write and message: a data directory votes once in a term, a term has one leader,
//     terms never fall, logs match, and a leader has all committed entries.
//   - A node has stored the votes and entries that it acknowledges, and a crash loses nothing that it has stored.
//
// Half of the crashes are power failures, which lose all file contents and directory entries that were not synced.
//
// `make search` runs 25,000 schedules. A failure prints its seed, a shortened schedule, and the command that replays it. A
// seed fixes neither the order of goroutines nor raft's timeouts, so a replay repeats the schedule until it fails.
package search
