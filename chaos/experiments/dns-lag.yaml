title: A name server lags behind
description: >-
  A new name becomes visible at some name servers earlier than at others, so a client that queries
  twice can get different answers.
steady-state-hypothesis:
  title: Guarantee 9 is kept
  probes:
  - type: probe
    name: guarantee 9
    provider: {type: postern, guarantee: 9}
method:
- type: action
  name: dns ns1 lag 5s
  pauses: {before: 2, after: 8}
  provider: {type: postern, fault: dns ns1 lag 5s, for: 8s}
