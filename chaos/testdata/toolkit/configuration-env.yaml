# Runs. Values from the environment have types and defaults.
title: Settings come from the environment
configuration:
  shop: {type: env, key: CHAOS_TEST_SHOP, default: garden}
  limit: {type: env, key: CHAOS_TEST_LIMIT, env_var_type: int, default: "3"}
  strict: {type: env, key: CHAOS_TEST_STRICT, env_var_type: bool, default: "no"}
  list: {type: env, key: CHAOS_TEST_LIST, env_var_type: json, default: "[1, 2]"}
method:
- type: probe
  name: print
  provider: {type: process, path: echo, arguments: ["${shop}", "${limit}", "${strict}", "${list}"]}
