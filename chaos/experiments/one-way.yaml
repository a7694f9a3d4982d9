title: The leader is heard, but hears nobody
description: >-
  Broken links are often broken in one direction. A leader whose messages arrive, but who gets no
  answers, must not stay leader.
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
  name: link followers leader cut
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: link followers leader cut, for: 5s}
