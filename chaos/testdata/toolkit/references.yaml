title: An activity is used twice
steady-state-hypothesis:
  title: well
  probes:
  - {type: probe, name: orders, tolerance: 200, provider: {type: http, url: "${server}/orders"}}
method:
- {ref: orders}
