title: The leader can send but not receive
description: >-
  Links often fail in only one direction. A leader that can send messages but receives no replies
  must step down.
steady-state-hypothesis:
  title: Guarantees 1 and 2 are kept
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
