title: A step of the method mends, too
method:
- {type: action, name: restart, provider: {type: process, path: echo, arguments: [restarted]}}
rollbacks:
- {ref: restart}
