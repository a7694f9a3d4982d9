title: The majority is gone
description: >-
  Without a majority, the cluster accepts no writes. Edges and name servers keep responding.
steady-state-hypothesis:
  title: Guarantees 1, 2 and 7 are kept
  probes:
  - type: probe
    name: guarantee 1
    provider: {type: postern, guarantee: 1}
  - type: probe
    name: guarantee 2
    provider: {type: postern, guarantee: 2}
  - type: probe
    name: guarantee 7
    provider: {type: postern, guarantee: 7}
method:
- type: action
  name: links majority nodes cut
  pauses: {before: 2, after: 7}
  provider: {type: postern, fault: links majority nodes cut, for: 5s}
