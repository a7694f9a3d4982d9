title: The path of a tolerance stands under other keys
steady-state-hypothesis:
  title: well
  probes:
  - type: probe
    name: directory
    tolerance: {type: jsonpath, target: $.*.task, pattern: /home/me}
    provider: {type: process, path: pwd}
method: []
