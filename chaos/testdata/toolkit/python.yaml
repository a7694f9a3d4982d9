title: A function in Python is an action
method:
- type: action
  name: stop a machine
  provider: {type: python, module: chaosaws.ec2.actions, func: stop_instance, arguments: {az: us-west-2a}}
