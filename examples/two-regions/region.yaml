AWSTemplateFormatVersion: "2010-09-09"
Description: One region of the shop. A private API calls two instances through a VPC link and a network load balancer.

Parameters:
  Network:
    Type: String
    Description: The first two numbers of the VPC's addresses, such as 10.31.
  ClientVpcId:
    Type: String
  ClientRegion:
    Type: String
    Default: us-east-2
  Image:
    Type: AWS::SSM::Parameter::Value<AWS::EC2::Image::Id>
    Default: /aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64

Resources:
  Vpc:
    Type: AWS::EC2::VPC
    Properties:
      CidrBlock: !Sub ${Network}.0.0/16
      EnableDnsHostnames: true
  Routes:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Vpc}
  SubnetA:
    Type: AWS::EC2::Subnet
    Properties:
      VpcId: !Ref Vpc
      CidrBlock: !Sub ${Network}.1.0/24
      AvailabilityZone: !Select [0, !GetAZs ""]
  RoutesA:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {RouteTableId: !Ref Routes, SubnetId: !Ref SubnetA}
  SubnetB:
    Type: AWS::EC2::Subnet
    Properties:
      VpcId: !Ref Vpc
      CidrBlock: !Sub ${Network}.2.0/24
      AvailabilityZone: !Select [1, !GetAZs ""]
  RoutesB:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {RouteTableId: !Ref Routes, SubnetId: !Ref SubnetB}
  Peering:
    Type: AWS::EC2::VPCPeeringConnection
    Properties: {VpcId: !Ref Vpc, PeerVpcId: !Ref ClientVpcId, PeerRegion: !Ref ClientRegion}
  RouteToClients:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref Routes, DestinationCidrBlock: 10.30.0.0/16, VpcPeeringConnectionId: !Ref Peering}
  Group:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: HTTPS from the clients, and HTTP from the load balancer
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.30.0.0/16}
        - {IpProtocol: tcp, FromPort: 80, ToPort: 80, CidrIp: !GetAtt Vpc.CidrBlock}
  Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcEndpointType: Interface
      ServiceName: !Sub com.amazonaws.${AWS::Region}.execute-api
      VpcId: !Ref Vpc
      SubnetIds: [!Ref SubnetA, !Ref SubnetB]
      SecurityGroupIds: [!Ref Group]

  ServerA:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: !Ref Image
      InstanceType: t3.micro
      SubnetId: !Ref SubnetA
      SecurityGroupIds: [!Ref Group]
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}-a"}]
  ServerB:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: !Ref Image
      InstanceType: t3.micro
      SubnetId: !Ref SubnetB
      SecurityGroupIds: [!Ref Group]
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}-b"}]
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      Type: network
      Scheme: internal
      Subnets: [!Ref SubnetA, !Ref SubnetB]
      LoadBalancerAttributes: [{Key: load_balancing.cross_zone.enabled, Value: "true"}]
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      Name: !Sub ${AWS::StackName}-servers
      VpcId: !Ref Vpc
      Protocol: TCP
      Port: 80
      HealthCheckIntervalSeconds: 10
      HealthyThresholdCount: 2
      UnhealthyThresholdCount: 2
      Targets: [{Id: !Ref ServerA}, {Id: !Ref ServerB}]
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: TCP
      Port: 80
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref Targets}]
  Link:
    Type: AWS::ApiGateway::VpcLink
    Properties:
      Name: shop
      TargetArns: [!Ref Balancer]

  Api:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: shop
      EndpointConfiguration:
        Types: [PRIVATE]
        VpcEndpointIds: [!Ref Endpoint]
      Policy:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: "*"
            Action: execute-api:Invoke
            Resource: execute-api:/*
            Condition:
              StringEquals: {"aws:SourceVpce": !Ref Endpoint}
              IpAddress: {"aws:VpcSourceIp": 10.30.0.0/16}
  Orders:
    Type: AWS::ApiGateway::Resource
    Properties: {RestApiId: !Ref Api, ParentId: !GetAtt Api.RootResourceId, PathPart: orders}
  GetOrders:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Api
      ResourceId: !Ref Orders
      HttpMethod: GET
      AuthorizationType: NONE
      Integration:
        Type: HTTP_PROXY
        IntegrationHttpMethod: GET
        ConnectionType: VPC_LINK
        ConnectionId: !Ref Link
        Uri: !Sub http://${Balancer.DNSName}/
  Deployment:
    Type: AWS::ApiGateway::Deployment
    DependsOn: GetOrders
    Properties: {RestApiId: !Ref Api, StageName: prod}

  # Both regions serve the same private domain name.
  Certificate:
    Type: AWS::CertificateManager::Certificate
    Properties: {DomainName: api.shop.example, ValidationMethod: DNS}
  Domain:
    Type: AWS::ApiGateway::DomainNameV2
    Properties:
      DomainName: api.shop.example
      CertificateArn: !Ref Certificate
      EndpointConfiguration: {Types: [PRIVATE]}
      Policy:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Principal: "*", Action: "execute-api:Invoke", Resource: "execute-api:/*"}]
  Mapping:
    Type: AWS::ApiGateway::BasePathMappingV2
    DependsOn: Deployment
    Properties: {DomainNameArn: !Ref Domain, RestApiId: !Ref Api, Stage: prod}
  Access:
    Type: AWS::ApiGateway::DomainNameAccessAssociation
    Properties: {DomainNameArn: !Ref Domain, AccessAssociationSourceType: VPCE, AccessAssociationSource: !Ref Endpoint}

# These outputs are the parameters of record.yaml.
Outputs:
  Cidr:
    Value: !GetAtt Vpc.CidrBlock
  PeeringId:
    Value: !Ref Peering
  EndpointEntry:
    Value: !Select [0, !GetAtt Endpoint.DnsEntries]
  ApiHost:
    Value: !Sub ${Api}-${Endpoint}.execute-api.${AWS::Region}.amazonaws.com
