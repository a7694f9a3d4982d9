title: Rollbacks run although the hypothesis did not hold at the start
steady-state-hypothesis:
  title: never well
  probes:
  - {type: probe, name: sick, tolerance: 0, provider: {type: process, path: sh, arguments: [-c, exit 1]}}
method:
- {type: action, name: never, provider: {type: process, path: echo}}
rollbacks:
- {type: action, name: mend, provider: {type: process, path: echo, arguments: mended}}
runtime: {rollbacks: {strategy: always}}
