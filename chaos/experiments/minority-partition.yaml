title: A node is cut off
description: >-
  A minority can neither write nor answer consistent reads, and says so. The others don't notice.
steady-state-hypothesis:
  title: What this could break
  probes:
  - type: probe
    name: guarantee 1
    provider: {type: postern, guarantee: 1}
  - type: probe
    name: guarantee 2
    provider: {type: postern, guarantee: 2}
method:
- type: action
  name: links follower all cut
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: links follower all cut, for: 5s}
