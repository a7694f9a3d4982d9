title: An exit code and a status are compared
steady-state-hypothesis:
  title: well
  probes:
  - {type: probe, name: exit code, tolerance: 3, provider: {type: process, path: sh, arguments: [-c, exit 3]}}
  - {type: probe, name: status, tolerance: 200, provider: {type: http, url: "${server}/orders"}}
method: []
