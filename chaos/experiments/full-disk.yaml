title: A node's disk is full
description: >-
  A node with a full disk rejects writes and transfers its leadership. It recovers automatically
  when space is available.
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
  name: disk leader full
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: disk leader full, for: 5s}
