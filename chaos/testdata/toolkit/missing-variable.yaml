title: A variable has no default
configuration:
  shop: {type: env, key: CHAOS_TEST_MISSING}
method: []
