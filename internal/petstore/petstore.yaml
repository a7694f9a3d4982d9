# The API of the manual's examples. To make it: postern api import docs/petstore.yaml --private --stage test
openapi: 3.0.1
info: {title: petstore, version: "1"}

# Who may call: clients in VPCs with these addresses. A private API without a policy refuses everyone.
x-amazon-apigateway-policy:
  Statement:
    Effect: Allow
    Principal: "*"
    Action: execute-api:Invoke
    Resource: execute-api:/*
    Condition: {IpAddress: {aws:VpcSourceIp: [10.0.0.0/8, 172.16.0.0/12]}}

# What answers each method is in its x-amazon-apigateway-integration.
paths:
  /pets:
    get: # always the same answer
      responses: {"200": {description: all pets}}
      x-amazon-apigateway-integration:
        type: mock
        requestTemplates: {application/json: '{"statusCode": 200}'}
        responses:
          default: {statusCode: "200", responseTemplates: {application/json: '[{"id": 1, "type": "cat"}]'}}
    post: # a fixed answer too, until docs/guides/functions.md replaces it with a Lambda function
      responses: {"201": {description: adopted}}
      x-amazon-apigateway-integration:
        type: mock
        requestTemplates: {application/json: '{"statusCode": 201}'}
        responses:
          default: {statusCode: "201", responseTemplates: {application/json: '{"adopted": true}'}}
  /signed:
    get: # for callers with an AWS signature only: docs/reference/identity.md makes one
      responses: {"200": {description: all pets}}
      x-amazon-apigateway-auth: {type: AWS_IAM}
      x-amazon-apigateway-integration:
        type: mock
        requestTemplates: {application/json: '{"statusCode": 200}'}
        responses:
          default: {statusCode: "200", responseTemplates: {application/json: '[{"id": 1, "type": "cat"}]'}}
