title: The leader's disk hangs
description: >-
  A process with a hung disk still answers heartbeats. The others must elect a new leader
  nevertheless.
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
  name: disk leader hang
  pauses: {before: 2, after: 7}
  provider: {type: postern, fault: disk leader hang, for: 6s}
