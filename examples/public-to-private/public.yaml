AWSTemplateFormatVersion: "2010-09-09"
Description: A public API that calls a private API through a VPC link and a network load balancer.

Parameters:
  VpcId:
    Type: AWS::EC2::VPC::Id
  SubnetIds:
    Type: List<AWS::EC2::Subnet::Id>
  BalancerGroupId:
    Type: AWS::EC2::SecurityGroup::Id
  ApiId:
    Type: String
  EndpointAddresses:
    Type: CommaDelimitedList
    Description: The two private addresses of the endpoint. CloudFormation has no attribute for them.

Resources:
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      Type: network
      Scheme: internal
      Subnets: !Ref SubnetIds
      SecurityGroups: [!Ref BalancerGroupId]
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref VpcId
      TargetType: ip
      Protocol: TCP
      Port: 443
      Targets:
        - Id: !Select [0, !Ref EndpointAddresses]
        - Id: !Select [1, !Ref EndpointAddresses]
  # A TCP listener passes the TLS handshake through, so API Gateway sees the endpoint's own certificate.
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: TCP
      Port: 443
      DefaultActions:
        - Type: forward
          TargetGroupArn: !Ref Targets

  LinkGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: The VPC link, which may call only the load balancer
      VpcId: !Ref VpcId
      SecurityGroupEgress:
        - {IpProtocol: tcp, FromPort: 443, ToPort: 443, DestinationSecurityGroupId: !Ref BalancerGroupId}
  Link:
    Type: AWS::ApiGatewayV2::VpcLink
    Properties:
      Name: orders
      SubnetIds: !Ref SubnetIds
      SecurityGroupIds: [!Ref LinkGroup]

  PublicApi:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: shop
      EndpointConfiguration:
        Types: [REGIONAL]
  GetOrders:
    Type: AWS::ApiGateway::Method
    DependsOn: Listener
    Properties:
      RestApiId: !Ref PublicApi
      ResourceId: !GetAtt PublicApi.RootResourceId
      HttpMethod: GET
      AuthorizationType: NONE
      Integration:
        Type: HTTP_PROXY
        IntegrationHttpMethod: GET
        ConnectionType: VPC_LINK
        ConnectionId: !Ref Link
        IntegrationTarget: !Ref Balancer
        # The host is not resolved. It selects the private API, and must match the endpoint's certificate.
        Uri: !Sub https://${ApiId}.execute-api.${AWS::Region}.amazonaws.com/prod/
  Deployment:
    Type: AWS::ApiGateway::Deployment
    DependsOn: GetOrders
    Properties:
      RestApiId: !Ref PublicApi
      StageName: prod

Outputs:
  Url:
    Value: !Sub https://${PublicApi}.execute-api.${AWS::Region}.amazonaws.com/prod/
