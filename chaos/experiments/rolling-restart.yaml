title: Every process restarts, one after another
description: >-
  A rolling restart under load fails no request and loses no write, if each process is ready before
  the next one stops.
steady-state-hypothesis:
  title: Guarantees 1, 3 and 4 are kept
  probes:
  - type: probe
    name: guarantee 1
    provider: {type: postern, guarantee: 1}
  - type: probe
    name: guarantee 3
    provider: {type: postern, guarantee: 3}
  - type: probe
    name: guarantee 4
    provider: {type: postern, guarantee: 4}
method:
- type: action
  name: restart edge1
  pauses: {before: 1}
  provider: {type: postern, cluster: restart edge1}
- type: action
  name: restart edge2
  pauses: {before: 1}
  provider: {type: postern, cluster: restart edge2}
- type: action
  name: restart dns1
  pauses: {before: 1}
  provider: {type: postern, cluster: restart dns1}
- type: action
  name: restart followers
  pauses: {before: 1}
  provider: {type: postern, cluster: restart followers}
- type: action
  name: restart leader
  pauses: {before: 1}
  provider: {type: postern, cluster: restart leader}
