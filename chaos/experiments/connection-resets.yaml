title: Connections to and between the nodes are reset
description: >-
  A reset can lose a request or only its response, so a client cannot tell whether its write took
  effect. A repeated create still takes effect once, and writes keep succeeding.
steady-state-hypothesis:
  title: Guarantees 2, 14 and 16 are kept
  probes:
  - type: probe
    name: guarantee 2
    provider: {type: postern, guarantee: 2}
  - type: probe
    name: guarantee 14
    provider: {type: postern, guarantee: 14}
  - type: probe
    name: guarantee 16
    provider: {type: postern, guarantee: 16}
method:
- type: action
  name: reset connections between the nodes
  pauses: {before: 1}
  provider: {type: postern, fault: links nodes nodes reset 2%, for: 6s}
- type: action
  name: reset connections of the clients
  pauses: {after: 7}
  provider: {type: postern, fault: links clients nodes reset 5%, for: 6s}
