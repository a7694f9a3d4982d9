title: A certificate expires
description: >-
  Other processes refuse a connection with an expired certificate, but existing ones go on. A restart
  shows the fault.
steady-state-hypothesis:
  title: What this could break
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
