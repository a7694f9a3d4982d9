Description: >
  A hub with one endpoint and two private APIs. Two VPCs reach the hub through a transit gateway, and a third is peered
  with it but has no route. The API payments admits only the shop's addresses.

Resources:
  Gateway:
    Type: AWS::EC2::TransitGateway
    Properties: {Tags: [{Key: Name, Value: backbone}]}

  Hub:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: 10.10.0.0/16, EnableDnsHostnames: true, Tags: [{Key: Name, Value: hub}]}
  HubSubnet:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Hub, CidrBlock: 10.10.1.0/24, AvailabilityZone: us-west-2a}
  HubRoutes:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Hub}
  HubSubnetRoutes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref HubSubnet, RouteTableId: !Ref HubRoutes}
  HubGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Hub
      GroupDescription: HTTPS from private networks
      SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.0.0.0/8}]
  HubAttachment:
    Type: AWS::EC2::TransitGatewayAttachment
    Properties: {TransitGatewayId: !Ref Gateway, VpcId: !Ref Hub, SubnetIds: [!Ref HubSubnet]}
  HubToGateway:
    Type: AWS::EC2::Route
    DependsOn: HubAttachment
    Properties: {RouteTableId: !Ref HubRoutes, DestinationCidrBlock: 10.0.0.0/8, TransitGatewayId: !Ref Gateway}

  Shop:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: 10.20.0.0/16, EnableDnsHostnames: true, Tags: [{Key: Name, Value: shop}]}
  ShopSubnet:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Shop, CidrBlock: 10.20.1.0/24, AvailabilityZone: us-west-2a}
  ShopRoutes:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Shop}
  ShopSubnetRoutes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref ShopSubnet, RouteTableId: !Ref ShopRoutes}
  ShopGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Shop
      GroupDescription: HTTPS from private networks
      SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.0.0.0/8}]
  ShopAttachment:
    Type: AWS::EC2::TransitGatewayAttachment
    Properties: {TransitGatewayId: !Ref Gateway, VpcId: !Ref Shop, SubnetIds: [!Ref ShopSubnet]}
  ShopToGateway:
    Type: AWS::EC2::Route
    DependsOn: ShopAttachment
    Properties: {RouteTableId: !Ref ShopRoutes, DestinationCidrBlock: 10.0.0.0/8, TransitGatewayId: !Ref Gateway}

  Analytics:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: 10.30.0.0/16, EnableDnsHostnames: true, Tags: [{Key: Name, Value: analytics}]}
  AnalyticsSubnet:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Analytics, CidrBlock: 10.30.1.0/24, AvailabilityZone: us-west-2a}
  AnalyticsRoutes:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Analytics}
  AnalyticsSubnetRoutes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref AnalyticsSubnet, RouteTableId: !Ref AnalyticsRoutes}
  AnalyticsGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Analytics
      GroupDescription: HTTPS from private networks
      SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.0.0.0/8}]
  AnalyticsAttachment:
    Type: AWS::EC2::TransitGatewayAttachment
    Properties: {TransitGatewayId: !Ref Gateway, VpcId: !Ref Analytics, SubnetIds: [!Ref AnalyticsSubnet]}
  AnalyticsToGateway:
    Type: AWS::EC2::Route
    DependsOn: AnalyticsAttachment
    Properties: {RouteTableId: !Ref AnalyticsRoutes, DestinationCidrBlock: 10.0.0.0/8, TransitGatewayId: !Ref Gateway}

  Legacy:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: 10.40.0.0/16, EnableDnsHostnames: true, Tags: [{Key: Name, Value: legacy}]}
  LegacySubnet:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Legacy, CidrBlock: 10.40.1.0/24, AvailabilityZone: us-west-2a}
  LegacyRoutes:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Legacy}
  LegacySubnetRoutes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref LegacySubnet, RouteTableId: !Ref LegacyRoutes}
  LegacyGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Legacy
      GroupDescription: HTTPS from private networks
      SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.0.0.0/8}]

  Peering:
    Type: AWS::EC2::VPCPeeringConnection
    Properties: {VpcId: !Ref Legacy, PeerVpcId: !Ref Hub, Tags: [{Key: Name, Value: legacy-to-hub}]}
  Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Hub
      VpcEndpointType: Interface
      ServiceName: com.amazonaws.us-west-2.execute-api
      SubnetIds: [!Ref HubSubnet]
      SecurityGroupIds: [!Ref HubGroup]
      PrivateDnsEnabled: true
      Tags: [{Key: Name, Value: private-apis}]
  Web:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: "{{resolve:ssm:/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64}}"
      InstanceType: t3.micro
      SubnetId: !Ref ShopSubnet
      SecurityGroupIds: [!Ref ShopGroup]
      Tags: [{Key: Name, Value: storefront}]

  Role:
    Type: AWS::IAM::Role
    Properties:
      RoleName: worker
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Principal: {Service: lambda.amazonaws.com}, Action: "sts:AssumeRole"}]
      ManagedPolicyArns: ["arn:aws:iam::aws:policy/service-role/AWSLambdaVPCAccessExecutionRole"]
  Report:
    Type: AWS::Lambda::Function
    Properties:
      FunctionName: nightly-report
      Runtime: python3.12
      Handler: index.handler
      Role: !GetAtt Role.Arn
      Code: {ZipFile: "def handler(event, context): return {'statusCode': 200}"}
      VpcConfig: {SubnetIds: [!Ref AnalyticsSubnet], SecurityGroupIds: [!Ref AnalyticsGroup]}
  Charge:
    Type: AWS::Lambda::Function
    Properties:
      FunctionName: charge-card
      Runtime: python3.12
      Handler: index.handler
      Role: !GetAtt Role.Arn
      Code: {ZipFile: "def handler(event, context): return {'statusCode': 200}"}
  MayCharge:
    Type: AWS::Lambda::Permission
    Properties: {FunctionName: !Ref Charge, Action: "lambda:InvokeFunction", Principal: apigateway.amazonaws.com}

  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties: {Name: orders-service, Type: network, Scheme: internal, Subnets: [!Ref HubSubnet]}
  Link:
    Type: AWS::ApiGateway::VpcLink
    Properties: {Name: orders-link, TargetArns: [!Ref Balancer]}

  Payments:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: payments
      EndpointConfiguration: {Types: [PRIVATE], VpcEndpointIds: [!Ref Endpoint]}
      Policy:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: "*"
            Action: execute-api:Invoke
            Resource: execute-api:/*
            Condition: {IpAddress: {"aws:VpcSourceIp": 10.20.0.0/16}}
  PaymentsGet:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Payments
      ResourceId: !GetAtt Payments.RootResourceId
      HttpMethod: GET
      AuthorizationType: NONE
      Integration:
        Type: AWS_PROXY
        IntegrationHttpMethod: POST
        Uri: !Sub arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/${Charge.Arn}/invocations
  PaymentsPost:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Payments
      ResourceId: !GetAtt Payments.RootResourceId
      HttpMethod: POST
      AuthorizationType: AWS_IAM
      Integration:
        Type: AWS_PROXY
        IntegrationHttpMethod: POST
        Uri: !Sub arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/${Charge.Arn}/invocations
  PaymentsDeployment:
    Type: AWS::ApiGateway::Deployment
    DependsOn: [PaymentsGet, PaymentsPost]
    Properties: {RestApiId: !Ref Payments, StageName: prod}

  Orders:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: orders
      EndpointConfiguration: {Types: [PRIVATE], VpcEndpointIds: [!Ref Endpoint]}
      Policy:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: "*"
            Action: execute-api:Invoke
            Resource: execute-api:/*
            Condition: {StringEquals: {"aws:SourceVpce": !Ref Endpoint}}
  OrdersGet:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Orders
      ResourceId: !GetAtt Orders.RootResourceId
      HttpMethod: GET
      AuthorizationType: NONE
      Integration:
        Type: HTTP_PROXY
        IntegrationHttpMethod: GET
        ConnectionType: VPC_LINK
        ConnectionId: !Ref Link
        Uri: !Sub http://${Balancer.DNSName}/
  OrdersDeployment:
    Type: AWS::ApiGateway::Deployment
    DependsOn: OrdersGet
    Properties: {RestApiId: !Ref Orders, StageName: prod}
