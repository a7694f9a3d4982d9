title: A certificate expires
description: >-
  Other processes reject new connections that present an expired certificate, but existing
  connections continue. The fault becomes visible after a restart.
steady-state-hypothesis:
  title: Guarantees 3 and 4 are kept
  probes:
  - type: probe
    name: guarantee 3
    provider: {type: postern, guarantee: 3}
  - type: probe
    name: guarantee 4
    provider: {type: postern, guarantee: 4}
method:
- type: action
  name: certificate edge1 expired
  pauses: {before: 2}
  provider: {type: postern, fault: certificate edge1 expired, for: 6s}
- type: action
  name: process edge1 kill
  pauses: {after: 7}
  provider: {type: postern, fault: process edge1 kill, for: 1s}
