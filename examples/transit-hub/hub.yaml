AWSTemplateFormatVersion: "2010-09-09"
Description: A hub with one execute-api endpoint, a private zone that points to it, a shared transit gateway and a private API.

Parameters:
  SpokeAccount:
    Type: String
    AllowedPattern: "[0-9]{12}"
  OrganizationId:
    Type: String
    Description: The organization whose members may call the API.

Resources:
  Vpc:
    Type: AWS::EC2::VPC
    Properties:
      CidrBlock: 10.10.0.0/16
      EnableDnsHostnames: true
      Tags: [{Key: Name, Value: hub}]
  Subnet:
    Type: AWS::EC2::Subnet
    Properties:
      VpcId: !Ref Vpc
      CidrBlock: 10.10.1.0/24
      AvailabilityZone: !Select [0, !GetAZs ""]
  RouteTable:
    Type: AWS::EC2::RouteTable
    Properties:
      VpcId: !Ref Vpc
  SubnetRoutes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties:
      SubnetId: !Ref Subnet
      RouteTableId: !Ref RouteTable

  Gateway:
    Type: AWS::EC2::TransitGateway
    Properties:
      AutoAcceptSharedAttachments: enable
  Attachment:
    Type: AWS::EC2::TransitGatewayAttachment
    Properties:
      TransitGatewayId: !Ref Gateway
      VpcId: !Ref Vpc
      SubnetIds: [!Ref Subnet]
  ToSpokes:
    Type: AWS::EC2::Route
    DependsOn: Attachment
    Properties:
      RouteTableId: !Ref RouteTable
      DestinationCidrBlock: 10.0.0.0/8
      TransitGatewayId: !Ref Gateway
  Share:
    Type: AWS::RAM::ResourceShare
    Properties:
      Name: transit-gateway
      AllowExternalPrincipals: false
      Principals: [!Ref SpokeAccount]
      ResourceArns: [!GetAtt Gateway.TransitGatewayArn]

  EndpointGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Vpc
      GroupDescription: HTTPS from the hub and its spokes
      SecurityGroupIngress:
        - {IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.0.0.0/8}
  Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      VpcEndpointType: Interface
      ServiceName: !Sub com.amazonaws.${AWS::Region}.execute-api
      SubnetIds: [!Ref Subnet]
      SecurityGroupIds: [!Ref EndpointGroup]
      # An endpoint's own private DNS works only in its VPC. The zone below can be associated with the spokes too.
      PrivateDnsEnabled: false
  Zone:
    Type: AWS::Route53::HostedZone
    Properties:
      Name: !Sub execute-api.${AWS::Region}.amazonaws.com
      VPCs: [{VPCId: !Ref Vpc, VPCRegion: !Ref AWS::Region}]
  AllApis:
    Type: AWS::Route53::RecordSet
    Properties:
      HostedZoneId: !Ref Zone
      Name: !Sub "*.execute-api.${AWS::Region}.amazonaws.com"
      Type: A
      AliasTarget:
        HostedZoneId: !Select [0, !Split [":", !Select [0, !GetAtt Endpoint.DnsEntries]]]
        DNSName: !Select [1, !Split [":", !Select [0, !GetAtt Endpoint.DnsEntries]]]

  Api:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: whoami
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
                aws:SourceVpce: !Ref Endpoint
                aws:PrincipalOrgID: !Ref OrganizationId
  Get:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Api
      ResourceId: !GetAtt Api.RootResourceId
      HttpMethod: GET
      AuthorizationType: AWS_IAM
      MethodResponses: [{StatusCode: "200"}]
      Integration:
        Type: MOCK
        RequestTemplates:
          application/json: '{"statusCode": 200}'
        IntegrationResponses:
          - StatusCode: "200"
            ResponseTemplates:
              application/json: '{"caller": "$context.identity.userArn", "address": "$context.identity.sourceIp"}'
  Deployment:
    Type: AWS::ApiGateway::Deployment
    DependsOn: Get
    Properties:
      RestApiId: !Ref Api
      StageName: prod

Outputs:
  GatewayId:
    Value: !Ref Gateway
  ZoneId:
    Value: !Ref Zone
  Url:
    Value: !Sub https://${Api}.execute-api.${AWS::Region}.amazonaws.com/prod/
