title: One of several statuses is well
steady-state-hypothesis:
  title: well
  probes:
  - {type: probe, name: status, tolerance: [200, 204], provider: {type: http, url: "${server}/orders"}}
method: []
