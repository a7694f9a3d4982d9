title: A node is cut off
description: >-
  A node in the minority returns errors for writes and consistent reads. The other nodes are
  unaffected.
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
  name: links follower all cut
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: links follower all cut, for: 5s}
