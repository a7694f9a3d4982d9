title: An action is only shown
method:
- {type: action, name: delete all, dry: true, provider: {type: process, path: touch, arguments: "${dir}/deleted"}}
- {type: action, name: look, provider: {type: process, path: echo}}
