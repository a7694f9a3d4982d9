title: The leader's disk is slow
description: >-
  A write must reach the disks of a majority. A slow disk at the leader delays all writes, but loses
  none.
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
  name: disk leader slow 100ms
  pauses: {before: 2, after: 5}
  provider: {type: postern, fault: disk leader slow 100ms, for: 5s}
