title: A number is between bounds
steady-state-hypothesis:
  title: well
  probes:
  - type: probe
    name: load
    tolerance: {type: range, range: [1, 4.5], target: stdout}
    provider: {type: process, path: echo, arguments: "2.5"}
method: []
