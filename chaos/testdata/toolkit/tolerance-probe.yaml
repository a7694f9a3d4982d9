title: Another probe judges the value
steady-state-hypothesis:
  title: well
  probes:
  - type: probe
    name: orders
    tolerance:
      type: probe
      name: judge
      provider: {type: process, path: test, arguments: [-n, "${value}"]}
    provider: {type: http, url: "${server}/orders"}
method: []
