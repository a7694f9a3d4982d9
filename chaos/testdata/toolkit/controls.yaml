title: A control sends messages
controls:
- {name: messages, provider: {type: python, module: chaosslack.control}}
method: []
