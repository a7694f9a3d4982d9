title: A firewall closes the leader's port
description: >-
  The leader can still call the other nodes, so its heartbeats prevent an election. But no follower
  can forward a write to it. The leader must notice that, and hand over to another node.
steady-state-hypothesis:
  title: Guarantees 1, 2 and 16 are kept
  probes:
  - type: probe
    name: guarantee 1
    provider: {type: postern, guarantee: 1}
  - type: probe
    name: guarantee 2
    provider: {type: postern, guarantee: 2}
  - type: probe
    name: guarantee 16
    provider: {type: postern, guarantee: 16}
method:
- type: action
  name: link all leader firewall
  pauses: {before: 2, after: 26}
  provider: {type: postern, fault: link all leader firewall, for: 25s}
