// Package sim runs chaos experiments in simulation: the control plane, edges, DNS servers and
// clients of a cluster in one goroutine, on virtual time, network and disks. The same seed
// gives the same history, byte for byte.
//
// Tasks are coroutines, of which one runs at a time, until it waits. Everything random comes
// from one source, and what happens at the same time happens in the order in which it was
// asked for. So the components run as they are, with package sched in place of goroutines
// and timers.
//
// Real are: the services with their chain of interceptors, the state machine and its raft
// snapshots, the publisher and the barrier, the streams' client, the compiler, what an edge
// decides, and the DNS server. Modelled are consensus (consensus.go), disks, networks, and
// the clients of package chaos/load. Missing are sockets, TLS and certificates, and the
// protocols of AWS.
package sim
