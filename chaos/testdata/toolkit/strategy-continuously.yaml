title: The hypothesis is checked all the time
steady-state-hypothesis:
  title: well
  probes:
  - {type: probe, name: orders, tolerance: 200, provider: {type: http, url: "${server}/orders", timeout: [1, 5]}}
method:
- {type: action, name: look, pauses: {after: 0.1}, provider: {type: process, path: echo}}
runtime: {hypothesis: {strategy: continuously, frequency: 0.02, fail_fast: true}}
