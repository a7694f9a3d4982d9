title: The network between the nodes loses packets
description: >-
  TCP retransmits lost packets, so writes get slower. If the leader's heartbeats arrive too late,
  the followers hold an unnecessary election.
steady-state-hypothesis:
  title: Guarantees 1, 2 and 12 are kept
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
