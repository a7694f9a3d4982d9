title: The control plane is gone
description: >-
  Edges and name servers keep responding without the control plane. Only changes have to wait.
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
  name: process nodes kill
  pauses: {before: 2, after: 12}
  provider: {type: postern, fault: process nodes kill, for: 10s}
