title: The leader is killed
description: >-
  A killed leader costs a pause, not a write. Whatever was acknowledged is there under the next
  leader.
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
  name: process leader kill
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: process leader kill, for: 5s}
