title: A rollout stops a bad policy
description: >-
  After its outage in June 2025, Google Cloud resolved to propagate globally replicated data in steps, with time to
  detect problems. This experiment takes the policy that denies everybody in the experiment bad-policy, and deploys it
  with postern api rollout while customers keep calling. Only the first step's 5% of the requests meet the policy. The
  rollout sees the new denials, names the statement that causes them, and reverts without anyone being paged.
  Configuration needs the same staged release as code.
configuration:
  files:
    type: probe
    name: write the API with a good and with a bad policy, and deploy the good one
    provider:
      type: process
      path: sh
      arguments:
      - -euc
      - |
        cd "$(mktemp -d)"
        cat > good.yaml <<END
        openapi: 3.0.1
        info: {title: bad-policy-rollout, version: "1"}
        paths:
          /orders:
            get:
              responses: {"200": {description: all orders}}
              x-amazon-apigateway-integration:
                type: mock
                requestTemplates: {application/json: '{"statusCode": 200}'}
                responses: {default: {statusCode: "200"}}
        x-amazon-apigateway-policy:
          Statement:
          - {Sid: Customers, Effect: Allow, Principal: "*", Action: execute-api:Invoke, Resource: execute-api:/*}
        END
        # The new statement is meant to block one address, but it has NotIpAddress in place of IpAddress.
        cat good.yaml - > bad.yaml <<END
          - {Sid: BlockScraper, Effect: Deny, Principal: "*", Action: execute-api:Invoke, Resource: execute-api:/*,
             Condition: {NotIpAddress: {aws:SourceIp: 203.0.113.7/32}}}
        END
        "$POSTERN" api import good.yaml --stage prod >&2
        "$POSTERN" wait --latest --for edges >&2
        pwd
  postern: {type: env, key: POSTERN}
steady-state-hypothesis:
  title: Customers are served
  probes:
  - type: probe
    name: every request succeeds
    tolerance: 0
    provider: {type: process, path: "${postern}", arguments: api bench bad-policy-rollout/prod --rate 10 --for 2s --max-errors 0}
method:
- type: action
  name: put the bad policy into the API, and deploy it only to a stage without customers
  provider: {type: process, path: "${postern}", arguments: [api, import, "${files}/bad.yaml", --stage, staging]}
- type: probe
  name: at most 5% of the customers' requests fail
  background: true
  tolerance: 0
  provider: {type: process, path: "${postern}", arguments: api bench bad-policy-rollout/prod --rate 100 --for 15s --max-errors 5}
- type: action
  name: the rollout reverts at its first step, and names the statement
  tolerance: {type: regex, target: stdout, pattern: '(?s)Reverted: at 5%.*Denied by statement 1 \(BlockScraper\)'}
  provider: {type: process, path: "${postern}", arguments: "api rollout bad-policy-rollout/prod --steps 5,25,100 --hold 5s --timeout 20s"}
rollbacks:
- type: action
  name: delete the files
  provider: {type: process, path: rm, arguments: [-r, "${files}"]}
