title: A transfer of the leadership is interrupted
description: >-
  The leader tries twice to hand over to a node that it cannot reach, and then loses its majority.
  When it leads again later, it must accept writes.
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
  name: make n1 the leader
  provider: {type: postern, cluster: transfer n1}
- type: action
  name: cut n1 off from n2
  pauses: {after: 3}
  provider: {type: postern, fault: links n1 n2 cut, for: 8s}
- type: action
  name: try to hand over to n2
  provider: {type: postern, cluster: try-transfer n2}
- type: action
  name: try again
  provider: {type: postern, cluster: try-transfer n2}
- type: action
  name: cut n1 off from the other nodes
  pauses: {after: 5}
  provider: {type: postern, fault: links n1 nodes cut, for: 3s}
- type: action
  name: make n1 the leader again
  pauses: {after: 2}
  provider: {type: postern, cluster: transfer n1}
