title: Rollbacks run only after a deviation
steady-state-hypothesis:
  title: well
  probes:
  - {type: probe, name: orders, tolerance: 200, provider: {type: http, url: "${server}/orders"}}
method:
- {type: action, name: look, provider: {type: process, path: echo}}
rollbacks:
- {type: action, name: mend, provider: {type: process, path: echo}}
runtime: {rollbacks: {strategy: deviated}}
