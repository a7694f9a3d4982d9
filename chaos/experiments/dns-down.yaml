title: A name server fails
description: >-
  Resolvers query another name server. Their caches hide the fault for a while.
steady-state-hypothesis:
  title: Guarantee 9 is kept
  probes:
  - type: probe
    name: guarantee 9
    provider: {type: postern, guarantee: 9}
method:
- type: action
  name: dns ns2 servfail
  pauses: {before: 2}
  provider: {type: postern, fault: dns ns2 servfail, for: 5s}
- type: action
  name: dns ns1 down
  pauses: {before: 1, after: 6}
  provider: {type: postern, fault: dns ns1 down, for: 5s}
