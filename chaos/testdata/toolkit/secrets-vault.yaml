title: Secrets are in a vault
secrets:
  shop:
    token: {type: vault, path: secret/shop, key: token}
method: []
