title: A filter of jsonpath2 looks at each order
steady-state-hypothesis:
  title: well
  probes:
  - type: probe
    name: states
    tolerance: {type: jsonpath, path: "$.orders.*[?(@.state)].state", expect: [paid, new], target: body}
    provider: {type: http, url: "${server}/orders"}
  - type: probe
    name: one is paid
    tolerance: {type: jsonpath, path: '$.orders.*[?(@.state = "paid")]', count: 1, target: body}
    provider: {type: http, url: "${server}/orders"}
method: []
