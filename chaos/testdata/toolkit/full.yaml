title: Headers, secrets and a list of time-outs
description: The shape of the reference's largest example, with programs in place of Python
contributions: {reliability: high, security: none}
tags: [orders]
configuration: {base: "${server}"}
secrets: {global: {auth: Bearer open}}
steady-state-hypothesis:
  title: Orders can be read and written
  probes:
  - type: probe
    name: read
    tolerance: 200
    provider: {type: http, secrets: [global], url: "${server}/secret", headers: {Authorization: "${auth}"}}
  - type: probe
    name: write
    tolerance: 201
    provider:
      type: http
      timeout: [3, 5]
      secrets: [global]
      url: ${server}/orders
      method: POST
      headers: {Content-Type: application/json, Authorization: "${auth}"}
      arguments: {city: Paris}
method:
- {type: action, name: traffic, background: true, provider: {type: process, path: echo, arguments: "-n attack -rate=3"}}
- {type: probe, name: total, pauses: {before: 0.1}, provider: {type: process, path: echo, arguments: {query: orders, --last: ""}}}
rollbacks: []
