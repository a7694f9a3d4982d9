title: The log is slow on every node
description: >-
  In October 2021, writes to the Raft log of Roblox's Consul cluster became slow, and every service that depended on
  Consul went down with it, for 73 hours. Here every node's disk needs 200 ms for each write. A new leader cannot help,
  and no node looks dead, but every change takes many times as long as usual. Requests to the APIs are unaffected,
  because edges answer from their own copy of the configuration. Keep the consensus log out of the path of requests,
  and alert on the latency of writes, not only on errors.
steady-state-hypothesis:
  title: Guarantees 1 and 2 are kept
  probes:
  - type: probe
    name: guarantee 1
    provider: {type: postern, guarantee: 1}
  - type: probe
    name: guarantee 2
    provider: {type: postern, guarantee: 2}
method:
- type: action
  name: slow down every node's disk
  pauses: {before: 1, after: 10}
  provider: {type: postern, fault: disk nodes slow 200ms, for: 10s}
- type: probe
  name: the slowest tenth of the calls to the nodes take longer than a disk write
  tolerance: [200, 60000]
  provider: {type: postern, latency: nodes p90}
- type: probe
  name: the median request to an edge is faster than a disk write
  tolerance: [0, 199]
  provider: {type: postern, latency: edges p50}
