title: A control keeps steps from running
controls:
- {name: not in production, provider: {type: python, module: chaosaddons.controls.bypass, arguments: {target_names: [delete all]}}}
method:
- {type: action, name: delete all, provider: {type: process, path: touch, arguments: ["${dir}/deleted"]}}
