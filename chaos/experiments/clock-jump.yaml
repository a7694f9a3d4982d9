title: The leader's clock jumps
description: >-
  Elections, leases and timeouts do not depend on wall clocks. DNS changes do, so the leader
  schedules them by the time on which most nodes agree.
steady-state-hypothesis:
  title: Guarantees 1, 2 and 11 are kept
  probes:
  - type: probe
    name: guarantee 1
    provider: {type: postern, guarantee: 1}
  - type: probe
    name: guarantee 2
    provider: {type: postern, guarantee: 2}
  - type: probe
    name: guarantee 11
    provider: {type: postern, guarantee: 11}
method:
- type: action
  name: clock leader jump +1h
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: clock leader jump +1h, for: 5s}
