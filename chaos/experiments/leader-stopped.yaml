title: The leader is stopped while clients write
description: >-
  A leader that is stopped gracefully transfers its leadership first. Clients do not wait for an
  election, so planned restarts are cheap.
steady-state-hypothesis:
  title: Guarantees 1, 2 and 14 are kept
  probes:
  - type: probe
    name: guarantee 1
    provider: {type: postern, guarantee: 1}
  - type: probe
    name: guarantee 2
    provider: {type: postern, guarantee: 2}
  - type: probe
    name: guarantee 14
    provider: {type: postern, guarantee: 14}
method:
- type: action
  name: restart leader
  pauses: {before: 2, after: 3}
  provider: {type: postern, cluster: restart leader}
