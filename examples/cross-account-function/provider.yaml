AWSTemplateFormatVersion: "2010-09-09"
Description: A private API that accepts requests through one VPC endpoint of another account.

Parameters:
  EndpointId:
    Type: String
    Description: The VPC endpoint of the consumer's account

Resources:
  Api:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: stock
      EndpointConfiguration:
        Types: [PRIVATE]
      Policy:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: "*"
            Action: execute-api:Invoke
            Resource: execute-api:/*
            Condition:
              StringEquals:
                aws:SourceVpce: !Ref EndpointId

  Stock:
    Type: AWS::ApiGateway::Resource
    Properties:
      RestApiId: !Ref Api
      ParentId: !GetAtt Api.RootResourceId
      PathPart: stock

  GetStock:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Api
      ResourceId: !Ref Stock
      HttpMethod: GET
      AuthorizationType: NONE
      MethodResponses:
        - StatusCode: "200"
      Integration:
        Type: MOCK
        RequestTemplates:
          application/json: '{"statusCode": 200}'
        IntegrationResponses:
          - StatusCode: "200"
            ResponseTemplates:
              application/json: '{"lamps": 7, "caller": "$context.identity.sourceIp"}'

  Deployment:
    Type: AWS::ApiGateway::Deployment
    DependsOn: GetStock
    Properties:
      RestApiId: !Ref Api
      StageName: prod

Outputs:
  Url:
    Value: !Sub https://${Api}.execute-api.${AWS::Region}.${AWS::URLSuffix}/prod/stock
