title: Contributions and extensions are for other tools
tags: [shop, orders]
contributions: {availability: high, security: none}
extensions:
- {name: inventory, team: orders}
method:
- {type: action, name: post, provider: {type: http, method: POST, url: "${server}/orders", headers: {Content-Type: application/json}, arguments: {id: 3}}}
