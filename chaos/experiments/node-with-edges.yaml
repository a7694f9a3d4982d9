title: A node is cut off with its edges
description: >-
  Edges can get snapshots from any node. The edges of a lost node connect to another node, and never
  go back to an older version.
steady-state-hypothesis:
  title: Guarantees 3 and 5 are kept
  probes:
  - type: probe
    name: guarantee 3
    provider: {type: postern, guarantee: 3}
  - type: probe
    name: guarantee 5
    provider: {type: postern, guarantee: 5}
method:
- type: action
  name: links n2 n1,n3 cut
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: "links n2 n1,n3 cut", for: 5s}
