title: The leader's disk is slow
description: >-
  A write needs the disks of a majority. With a slow disk at the leader everybody waits, but nothing
  is lost.
steady-state-hypothesis:
  title: What this could break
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
