title: The leadership moves from node to node
description: >-
  A transfer of the leadership pauses writes only briefly, and loses none. Every node can lead.
steady-state-hypothesis:
  title: Guarantees 1, 2 and 16 are kept
  probes:
  - type: probe
    name: guarantee 1
    provider: {type: postern, guarantee: 1}
  - type: probe
    name: guarantee 2
    provider: {type: postern, guarantee: 2}
  - type: probe
    name: guarantee 16
    provider: {type: postern, guarantee: 16}
method:
- type: action
  name: hand the leadership to each node in turn
  pauses: {before: 1, after: 2}
  provider: {type: postern, cluster: transfer nodes}
