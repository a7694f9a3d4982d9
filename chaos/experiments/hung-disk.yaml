title: The leader's disk hangs
description: >-
  A leader with a hung disk still exchanges heartbeats. The other nodes must elect a new leader
  anyway.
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
  name: disk leader hang
  pauses: {before: 2, after: 7}
  provider: {type: postern, fault: disk leader hang, for: 6s}
