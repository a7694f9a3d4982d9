title: The control plane is gone
description: >-
  Edges and name servers need nobody to answer. Only changes have to wait.
steady-state-hypothesis:
  title: What this could break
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
