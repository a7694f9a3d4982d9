title: A node's disk is full
description: >-
  A node without room refuses writes and hands over the leadership. It continues by itself when there
  is room.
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
  name: disk leader full
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: disk leader full, for: 5s}
