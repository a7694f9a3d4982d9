// Package sim runs chaos experiments in simulation. The control plane, edges, DNS servers and clients of a
// cluster run in one goroutine, on virtual time, network and disks. The same seed gives the same history,
// byte for byte.
//
// Tasks are coroutines. Only one runs at a time, until it waits. All randomness comes from one source, and
// simultaneous events run in the order in which they were scheduled. The components run unchanged, because
// they use package sched in place of goroutines and timers.
//
// The simulation runs the real services and interceptors, the state machine and its raft snapshots, the
// publisher and the barrier, the stream client, the compiler, the edge's request pipeline, and the DNS
// server, under the clients of package chaos/load. It models consensus (raftnode.go), disks and networks. It
// omits sockets, TLS and certificates.
package sim
