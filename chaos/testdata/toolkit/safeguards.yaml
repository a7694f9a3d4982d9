title: A safeguard watches the experiment
controls:
- name: safeguards
  provider:
    type: python
    module: chaosaddons.controls.safeguards
    arguments:
      probes:
      - {type: probe, name: alarm, frequency: 0.05, tolerance: 200, provider: {type: http, url: "${server}/orders"}}
method:
- {type: action, name: look, pauses: {after: 0.1}, provider: {type: process, path: echo}}
