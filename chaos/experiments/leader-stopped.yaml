title: The leader is stopped while clients write
description: >-
  A leader that is asked to stop hands over first. Nobody waits for an election, so planned restarts
  are cheap.
steady-state-hypothesis:
  title: What this could break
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
