title: An edge receives bad snapshots
description: >-
  Snapshots are signed and verified. An edge rejects a bad snapshot, reports the rejection, and
  keeps serving its last good snapshot.
steady-state-hypothesis:
  title: Guarantees 3 and 6 are kept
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
