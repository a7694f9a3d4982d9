title: The network between the nodes loses packets
description: >-
  TCP hides loss and pays with time. Writes get slower, and a leader that is heard too late loses an
  election that nobody needed.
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
    name: guarantee 12
    provider: {type: postern, guarantee: 12}
method:
- type: action
  name: links nodes nodes loss 10%
  pauses: {before: 2}
  provider: {type: postern, fault: links nodes nodes loss 10%, for: 4s}
- type: action
  name: links nodes nodes delay 50ms 50ms
  pauses: {before: 2, after: 5}
  provider: {type: postern, fault: links nodes nodes delay 50ms 50ms, for: 4s}
