title: The leader is replaced by a new node
description: >-
  A node joins under load, and the leader then leaves the cluster permanently. No acknowledged write is
  lost, and the new node reaches the same state as the others.
steady-state-hypothesis:
  title: Guarantees 1, 12 and 16 are kept
  probes:
  - type: probe
    name: guarantee 1
    provider: {type: postern, guarantee: 1}
  - type: probe
    name: guarantee 12
    provider: {type: postern, guarantee: 12}
  - type: probe
    name: guarantee 16
    provider: {type: postern, guarantee: 16}
method:
- type: action
  name: add a node
  pauses: {before: 1, after: 2}
  provider: {type: postern, cluster: add node}
- type: action
  name: remove the leader
  pauses: {after: 4}
  provider: {type: postern, cluster: remove leader}
