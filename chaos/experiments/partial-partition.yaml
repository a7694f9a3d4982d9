title: Two nodes lose each other, but both reach the third
description: >-
  In November 2020, a half-broken switch left one of Cloudflare's etcd nodes unable to reach its leader. The node kept
  starting elections, and for minutes nobody could write. Here the leader and one follower are cut apart in the same
  way. Raft's pre-vote keeps the follower from deposing the leader, so most writes succeed. However, the clients of that
  one follower get errors from a node that is running and has a working neighbor. A partial partition looks like a
  healthy cluster to some clients and like an outage to others, so clients must be able to switch to another node.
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
  name: make n1 the leader
  provider: {type: postern, cluster: transfer n1}
- type: action
  name: cut n1 and n3 apart
  pauses: {before: 1, after: 15}
  provider: {type: postern, fault: links n1 n3 cut, for: 15s}
- type: probe
  name: the clients of that follower get errors
  tolerance: [30, 100]
  provider: {type: postern, errors: n3, period: during cut n1 and n3 apart}
- type: probe
  name: writes at the cluster's address succeed
  tolerance: [0, 10]
  provider: {type: postern, errors: writes, period: during cut n1 and n3 apart}
