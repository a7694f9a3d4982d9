title: The leader is paused
description: >-
  A suspended process does not know that time has passed. It must confirm its leadership before it
  responds as the leader.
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
  name: process leader pause
  pauses: {before: 2, after: 7}
  provider: {type: postern, fault: process leader pause, for: 5s}
