title: All edges of a zone are lost
description: >-
  Clients that resolve the regional name reach the other zone. Start the cluster with --azs a,b, so
  that it has two zones.
steady-state-hypothesis:
  title: Guarantees 3 and 4 are kept
  probes:
  - type: probe
    name: guarantee 3
    provider: {type: postern, guarantee: 3}
  - type: probe
    name: guarantee 4
    provider: {type: postern, guarantee: 4}
method:
- type: action
  name: process edge1 kill
  pauses: {before: 2, after: 7}
  provider: {type: postern, fault: process edge1 kill, for: 6s}
