# This stack and the calls in everything_test.go write a record of every type when a release is recorded.
Parameters:
  Api: {Type: String}
Resources:
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.1.0.0/16, EnableDnsSupport: true, EnableDnsHostnames: true}}
  Other: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.2.0.0/16}}
  A: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.1.0/24, AvailabilityZone: us-west-2a}}
  B: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.2.0/24, AvailabilityZone: us-west-2b}}
  C: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.3.0/24, AvailabilityZone: us-west-2c}}
  Group: {Type: AWS::EC2::SecurityGroup, Properties: {VpcId: !Ref Vpc, GroupDescription: all}}
  Acl: {Type: AWS::EC2::NetworkAcl, Properties: {VpcId: !Ref Vpc}}
  Routes: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}
  Prefixes:
    Type: AWS::EC2::PrefixList
    Properties: {PrefixListName: offices, AddressFamily: IPv4, MaxEntries: 2, Entries: [{Cidr: 192.0.2.0/24}]}
  Internet: {Type: AWS::EC2::InternetGateway}
  Attached: {Type: AWS::EC2::VPCGatewayAttachment, Properties: {VpcId: !Ref Vpc, InternetGatewayId: !Ref Internet}}
  Address: {Type: AWS::EC2::EIP, Properties: {Domain: vpc}}
  Nat:
    Type: AWS::EC2::NatGateway
    DependsOn: Attached
    Properties: {SubnetId: !Ref A, AllocationId: !GetAtt Address.AllocationId}
  Peering: {Type: AWS::EC2::VPCPeeringConnection, Properties: {VpcId: !Ref Vpc, PeerVpcId: !Ref Other}}
  Vpn: {Type: AWS::EC2::VPNGateway, Properties: {Type: ipsec.1}}
  Hub: {Type: AWS::EC2::TransitGateway}
  OtherHub: {Type: AWS::EC2::TransitGateway}
  Spoke:
    Type: AWS::EC2::TransitGatewayAttachment
    Properties: {TransitGatewayId: !Ref Hub, VpcId: !Ref Vpc, SubnetIds: [!Ref A]}
  Key: {Type: AWS::EC2::KeyPair, Properties: {KeyName: admin, KeyType: ed25519}}
  Launch:
    Type: AWS::EC2::LaunchTemplate
    Properties: {LaunchTemplateName: web, LaunchTemplateData: {InstanceType: t3.micro}}
  Instance:
    Type: AWS::EC2::Instance
    Properties: {ImageId: ami-0123456789abcdef0, InstanceType: t3.micro, SubnetId: !Ref A}
  Connect: {Type: AWS::EC2::InstanceConnectEndpoint, Properties: {SubnetId: !Ref A}}
  Logs: {Type: AWS::Logs::LogGroup, Properties: {LogGroupName: flows}}
  Flows:
    Type: AWS::EC2::FlowLog
    Properties:
      ResourceId: !Ref Vpc
      ResourceType: VPC
      TrafficType: ALL
      LogGroupName: !Ref Logs
      DeliverLogsPermissionArn: arn:aws:iam::123456789012:role/caller
  Share:
    Type: AWS::RAM::ResourceShare
    Properties:
      Name: hub
      Principals: ["111122223333"]
      ResourceArns: [!Sub "arn:aws:ec2:us-west-2:123456789012:transit-gateway/${Hub}"]

  Outbound:
    Type: AWS::Route53Resolver::ResolverEndpoint
    Properties: {Direction: OUTBOUND, SecurityGroupIds: [!Ref Group], IpAddresses: [{SubnetId: !Ref A}, {SubnetId: !Ref B}]}
  Forward:
    Type: AWS::Route53Resolver::ResolverRule
    Properties:
      RuleType: FORWARD
      DomainName: corp.example
      ResolverEndpointId: !GetAtt Outbound.ResolverEndpointId
      TargetIps: [{Ip: 10.1.1.200}]
  Forwarded:
    Type: AWS::Route53Resolver::ResolverRuleAssociation
    Properties: {VPCId: !Ref Vpc, ResolverRuleId: !GetAtt Forward.ResolverRuleId}
  Check:
    Type: AWS::Route53::HealthCheck
    Properties: {HealthCheckConfig: {Type: CALCULATED, HealthThreshold: 0}}

  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties: {Name: orders, Type: network, Scheme: internal, Subnets: [!Ref A]}
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties: {Name: orders, Protocol: TCP, Port: 80, VpcId: !Ref Vpc, TargetType: ip}
  Link: {Type: AWS::ApiGateway::VpcLink, Properties: {Name: orders, TargetArns: [!Ref Balancer]}}
  LinkV2: {Type: AWS::ApiGatewayV2::VpcLink, Properties: {Name: orders, SubnetIds: [!Ref A]}}

  Profile: {Type: AWS::IAM::InstanceProfile, Properties: {Roles: [caller]}}
  Images: {Type: AWS::ECR::Repository, Properties: {RepositoryName: images}}
  Version: {Type: AWS::Lambda::Version, Properties: {FunctionName: layered}}
  Alarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      Namespace: shop
      MetricName: errors
      Statistic: Sum
      Period: 60
      EvaluationPeriods: 1
      Threshold: 1
      ComparisonOperator: GreaterThanThreshold

  Shop: {Type: AWS::ApiGateway::RestApi, Properties: {Name: shop, EndpointConfiguration: {Types: [REGIONAL]}}}
  Get:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Shop
      ResourceId: !GetAtt Shop.RootResourceId
      HttpMethod: GET
      AuthorizationType: NONE
      Integration: {Type: MOCK}
  Deployed: {Type: AWS::ApiGateway::Deployment, DependsOn: Get, Properties: {RestApiId: !Ref Shop, StageName: live}}
  Account:
    Type: AWS::ApiGateway::Account
    Properties: {CloudWatchRoleArn: !GetAtt Logging.Arn}
  Logging:
    Type: AWS::IAM::Role
    Properties:
      ManagedPolicyArns: ["arn:aws:iam::aws:policy/service-role/AmazonAPIGatewayPushToCloudWatchLogs"]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Principal: {Service: apigateway.amazonaws.com}, Action: "sts:AssumeRole"}]
  Authorizer:
    Type: AWS::ApiGateway::Authorizer
    Properties:
      RestApiId: !Ref Api
      Name: token
      Type: TOKEN
      IdentitySource: method.request.header.Authorization
      AuthorizerUri: arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:layered/invocations
  Throttled:
    Type: AWS::ApiGateway::GatewayResponse
    Properties: {RestApiId: !Ref Api, ResponseType: THROTTLED, StatusCode: "503"}
  Part:
    Type: AWS::ApiGateway::DocumentationPart
    Properties: {RestApiId: !Ref Api, Location: {Type: API}, Properties: '{"description":"pets"}'}
  Published:
    Type: AWS::ApiGateway::DocumentationVersion
    DependsOn: Part
    Properties: {RestApiId: !Ref Api, DocumentationVersion: "1"}
  Client: {Type: AWS::ApiGateway::ClientCertificate}
  ApiKey: {Type: AWS::ApiGateway::ApiKey, Properties: {Name: partner, Enabled: true}}
  Plan:
    Type: AWS::ApiGateway::UsagePlan
    DependsOn: Deployed
    Properties: {UsagePlanName: gold, Quota: {Limit: 100, Period: MONTH}, ApiStages: [{ApiId: !Ref Shop, Stage: live}]}
  PlanKey: {Type: AWS::ApiGateway::UsagePlanKey, Properties: {UsagePlanId: !Ref Plan, KeyId: !Ref ApiKey, KeyType: API_KEY}}
  Certificate: {Type: AWS::CertificateManager::Certificate, Properties: {DomainName: "*.example.com"}}
  Domain:
    Type: AWS::ApiGateway::DomainName
    Properties:
      DomainName: shop.example.com
      RegionalCertificateArn: !Ref Certificate
      EndpointConfiguration: {Types: [REGIONAL]}
      RoutingMode: ROUTING_RULE_THEN_BASE_PATH_MAPPING
  Mapping:
    Type: AWS::ApiGateway::BasePathMapping
    DependsOn: Deployed
    Properties: {DomainName: !Ref Domain, RestApiId: !Ref Shop, Stage: live}
  Rule:
    Type: AWS::ApiGatewayV2::RoutingRule
    DependsOn: Deployed
    Properties:
      DomainNameArn: !GetAtt Domain.DomainNameArn
      Priority: 1
      Conditions: [{MatchBasePaths: {AnyOf: [v2]}}]
      Actions: [{InvokeApi: {ApiId: !Ref Shop, Stage: live}}]
  Private:
    Type: AWS::ApiGateway::DomainNameV2
    Properties: {DomainName: inside.example.com, CertificateArn: !Ref Certificate, EndpointConfiguration: {Types: [PRIVATE]}}
  Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties: {VpcId: !Ref Vpc, VpcEndpointType: Interface, ServiceName: com.amazonaws.us-west-2.execute-api, SubnetIds: [!Ref A]}
  Access:
    Type: AWS::ApiGateway::DomainNameAccessAssociation
    Properties: {DomainNameArn: !GetAtt Private.DomainNameArn, AccessAssociationSourceType: VPCE, AccessAssociationSource: !Ref Endpoint}
