title: Your own client survives a lost leader
description: >-
  Your own program calls a private API from inside a VPC while the leader is killed.
  None of its requests may fail. Requires curl.
extensions:
- name: postern
  client: {command: [curl, -fsS, -m, "5", "{{url}}"]}
steady-state-hypothesis:
  title: Orders are answered
  probes:
  - {type: probe, name: no order has failed, tolerance: [0, 0], provider: {type: postern, errors: own}}
method:
- type: action
  name: kill the leader
  pauses: {before: 2, after: 6}
  provider: {type: postern, fault: process leader kill, for: 5s}
