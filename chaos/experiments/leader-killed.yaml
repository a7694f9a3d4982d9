title: The leader is killed
description: >-
  Killing the leader pauses writes but loses none. Every acknowledged write is still present under
  the next leader.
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
  name: process leader kill
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: process leader kill, for: 5s}
