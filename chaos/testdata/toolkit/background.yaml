title: Load runs beside the other activities
method:
- {type: action, name: load, background: true, provider: {type: process, path: sleep, arguments: "0.2"}}
- {type: probe, name: meanwhile, pauses: {before: 0.01}, provider: {type: http, url: "${server}/orders"}}
