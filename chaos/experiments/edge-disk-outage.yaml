title: An edge's disk is full, then the control plane is gone
description: >-
  An edge that cannot write its cache keeps serving from memory. It would not survive a restart, so
  this condition deserves an alert.
steady-state-hypothesis:
  title: Guarantees 3 and 7 are kept
  probes:
  - type: probe
    name: guarantee 3
    provider: {type: postern, guarantee: 3}
  - type: probe
    name: guarantee 7
    provider: {type: postern, guarantee: 7}
method:
- type: action
  name: disk edge1 full
  pauses: {before: 2}
  provider: {type: postern, fault: disk edge1 full, for: 10s}
- type: action
  name: process nodes kill
  pauses: {before: 2, after: 7}
  provider: {type: postern, fault: process nodes kill, for: 5s}
