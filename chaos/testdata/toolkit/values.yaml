title: A step gets what another one has found
method:
- {type: action, name: create, setting: path, provider: {type: process, path: echo, arguments: [orders]}}
- {type: probe, name: read, setting: answer, provider: {type: http, url: "${server}/${path}"}}
- {type: probe, name: print, provider: {type: process, path: echo, arguments: ["${answer}"]}}
