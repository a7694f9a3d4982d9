title: Parts of a document are counted and compared
steady-state-hypothesis:
  title: well
  probes:
  - type: probe
    name: two orders
    tolerance: {type: jsonpath, target: body, path: "$.orders[*].id", count: 2}
    provider: {type: http, url: "${server}/orders"}
  - type: probe
    name: the first is paid
    tolerance: {type: jsonpath, target: body, path: "$.orders[0].state", expect: paid}
    provider: {type: http, url: "${server}/orders"}
method: []
