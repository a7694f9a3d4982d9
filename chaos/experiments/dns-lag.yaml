title: A name server lags behind
description: >-
  A new name is visible at some name servers earlier than at others. Clients that ask twice get
  different answers.
steady-state-hypothesis:
  title: What this could break
  probes:
  - type: probe
    name: guarantee 9
    provider: {type: postern, guarantee: 9}
method:
- type: action
  name: dns ns1 lag 5s
  pauses: {before: 2, after: 8}
  provider: {type: postern, fault: dns ns1 lag 5s, for: 8s}
