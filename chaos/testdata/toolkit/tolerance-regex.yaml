title: Text matches a pattern
steady-state-hypothesis:
  title: well
  probes:
  - type: probe
    name: version
    tolerance: {type: regex, target: stdout, pattern: "^shop v[0-9]+"}
    provider: {type: process, path: echo, arguments: shop v12}
method: []
