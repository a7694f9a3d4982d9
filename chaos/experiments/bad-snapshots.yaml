title: An edge is sent bad snapshots
description: >-
  Snapshots are signed and checked. An edge rejects a bad one, says so, and goes on with its last good
  one.
steady-state-hypothesis:
  title: What this could break
  probes:
  - type: probe
    name: guarantee 3
    provider: {type: postern, guarantee: 3}
  - type: probe
    name: guarantee 6
    provider: {type: postern, guarantee: 6}
method:
- type: action
  name: snapshots edge1 corrupt
  pauses: {before: 2, after: 4}
  provider: {type: postern, fault: snapshots edge1 corrupt, for: 3s}
- type: action
  name: snapshots edge1 unsigned
  pauses: {after: 4}
  provider: {type: postern, fault: snapshots edge1 unsigned, for: 3s}
- type: action
  name: snapshots edge1 old
  pauses: {after: 4}
  provider: {type: postern, fault: snapshots edge1 old, for: 3s}
