title: Secrets are given to the activities that ask for them
secrets:
  shop:
    token: {type: env, key: CHAOS_TEST_TOKEN, default: open}
method:
- type: probe
  name: ask
  secrets: [shop]
  provider: {type: http, url: "${server}/secret", headers: {Authorization: "Bearer ${token}"}}
