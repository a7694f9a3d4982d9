# Each kind of health check decides between a primary and a secondary record.
Resources:
  Vpc:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: 10.1.0.0/16, EnableDnsHostnames: true}
  SubnetA:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.1.0/24, AvailabilityZone: us-west-2a}
  SubnetB:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.2.0/24, AvailabilityZone: us-west-2b}
  SubnetC:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.3.0/24, AvailabilityZone: us-west-2c}
  Group:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Vpc
      GroupDescription: HTTPS within the VPC
      SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.1.0.0/16}]
  Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      VpcEndpointType: Interface
      ServiceName: com.amazonaws.us-west-2.execute-api
      PrivateDnsEnabled: true
      SubnetIds: [!Ref SubnetA]
      SecurityGroupIds: [!Ref Group]
  PrivateApi:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: private
      EndpointConfiguration: {Types: [PRIVATE]}
      Policy:
        Statement:
          - Effect: Allow
            Principal: "*"
            Action: execute-api:Invoke
            Resource: execute-api:/*
            Condition: {IpAddress: {"aws:VpcSourceIp": 10.1.3.0/24}}
  PrivateMethod:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref PrivateApi
      ResourceId: !GetAtt PrivateApi.RootResourceId
      HttpMethod: GET
      AuthorizationType: NONE
      MethodResponses: [{StatusCode: 200}]
      Integration:
        Type: MOCK
        RequestTemplates: {application/json: '{"statusCode": 200}'}
        IntegrationResponses: [{StatusCode: 200}]
  PrivateDeployment:
    Type: AWS::ApiGateway::Deployment
    DependsOn: PrivateMethod
    Properties: {RestApiId: !Ref PrivateApi, StageName: prod}
  PrivateCheck:
    Type: AWS::Route53::HealthCheck
    DependsOn: [Endpoint, PrivateDeployment]
    Properties:
      HealthCheckConfig:
        Type: HTTPS
        FullyQualifiedDomainName: !Sub ${PrivateApi}.execute-api.us-west-2.amazonaws.com
        ResourcePath: /prod/
        RequestInterval: 10
        EndpointType: PRIVATE
        HealthCheckSourceId: !GetAtt Source.HealthCheckSourceId
  PublicApi:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: public
      EndpointConfiguration: {Types: [REGIONAL]}
  PublicMethod:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref PublicApi
      ResourceId: !GetAtt PublicApi.RootResourceId
      HttpMethod: GET
      AuthorizationType: NONE
      MethodResponses: [{StatusCode: 200}]
      Integration:
        Type: MOCK
        RequestTemplates: {application/json: '{"statusCode": 200}'}
        IntegrationResponses: [{StatusCode: 200}]
  PublicDeployment:
    Type: AWS::ApiGateway::Deployment
    DependsOn: PublicMethod
    Properties: {RestApiId: !Ref PublicApi, StageName: prod}
  PublicCheck:
    Type: AWS::Route53::HealthCheck
    DependsOn: [Endpoint, PublicDeployment]
    Properties:
      HealthCheckConfig:
        Type: HTTPS
        FullyQualifiedDomainName: !Sub ${PublicApi}.execute-api.us-west-2.amazonaws.com
        ResourcePath: /prod/
        RequestInterval: 10
  Source:
    Type: AWS::Route53::HealthCheckSource
    DependsOn: Endpoint
    Properties:
      HealthCheckSourceConfig:
        VpcId: !Ref Vpc
        SubnetConfigurationList:
          - {SubnetId: !Ref SubnetA, AvailabilityZoneId: !GetAtt SubnetA.AvailabilityZoneId, SecurityGroupIdList: [!Ref Group]}
          - {SubnetId: !Ref SubnetB, AvailabilityZoneId: !GetAtt SubnetB.AvailabilityZoneId, SecurityGroupIdList: [!Ref Group]}
          - {SubnetId: !Ref SubnetC, AvailabilityZoneId: !GetAtt SubnetC.AvailabilityZoneId, SecurityGroupIdList: [!Ref Group]}
  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    DependsOn: Endpoint
    Properties: {Type: network, Scheme: internal, Subnets: [!Ref SubnetA, !Ref SubnetB]}
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    # The endpoint has the first address of its subnet.
    Properties: {VpcId: !Ref Vpc, Protocol: TCP, Port: 443, TargetType: ip, Targets: [{Id: 10.1.1.4}]}
    DependsOn: Endpoint
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: TCP
      Port: 443
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref Targets}]
  Alarm:
    Type: AWS::CloudWatch::Alarm
    DependsOn: Listener
    Properties:
      Namespace: AWS/NetworkELB
      MetricName: HealthyHostCount
      Dimensions:
        - {Name: LoadBalancer, Value: !GetAtt Balancer.LoadBalancerFullName}
        - {Name: TargetGroup, Value: !GetAtt Targets.TargetGroupFullName}
      Statistic: Maximum
      Period: 60
      EvaluationPeriods: 1
      ComparisonOperator: LessThanThreshold
      Threshold: 1
  AlarmCheck:
    Type: AWS::Route53::HealthCheck
    Properties:
      HealthCheckConfig:
        Type: CLOUDWATCH_METRIC
        AlarmIdentifier: {Name: !Ref Alarm, Region: us-west-2}
        InsufficientDataHealthStatus: Unhealthy
  CalculatedCheck:
    Type: AWS::Route53::HealthCheck
    Properties:
      HealthCheckConfig: {Type: CALCULATED, HealthThreshold: 1, ChildHealthChecks: [!Ref PublicCheck, !Ref AlarmCheck]}
  Zone:
    Type: AWS::Route53::HostedZone
    Properties: {Name: shop.example}
  Records:
    Type: AWS::Route53::RecordSetGroup
    Properties:
      HostedZoneId: !Ref Zone
      RecordSets:
        - {Name: private.shop.example, Type: TXT, TTL: 1, SetIdentifier: a, Failover: PRIMARY, ResourceRecords: ['"primary"'],
           HealthCheckId: !Ref PrivateCheck}
        - {Name: private.shop.example, Type: TXT, TTL: 1, SetIdentifier: b, Failover: SECONDARY, ResourceRecords: ['"secondary"']}
        - {Name: public.shop.example, Type: TXT, TTL: 1, SetIdentifier: a, Failover: PRIMARY, ResourceRecords: ['"primary"'],
           HealthCheckId: !Ref PublicCheck}
        - {Name: public.shop.example, Type: TXT, TTL: 1, SetIdentifier: b, Failover: SECONDARY, ResourceRecords: ['"secondary"']}
        - {Name: alarm.shop.example, Type: TXT, TTL: 1, SetIdentifier: a, Failover: PRIMARY, ResourceRecords: ['"primary"'],
           HealthCheckId: !Ref AlarmCheck}
        - {Name: alarm.shop.example, Type: TXT, TTL: 1, SetIdentifier: b, Failover: SECONDARY, ResourceRecords: ['"secondary"']}
        - {Name: calculated.shop.example, Type: TXT, TTL: 1, SetIdentifier: a, Failover: PRIMARY, ResourceRecords: ['"primary"'],
           HealthCheckId: !Ref CalculatedCheck}
        - {Name: calculated.shop.example, Type: TXT, TTL: 1, SetIdentifier: b, Failover: SECONDARY, ResourceRecords: ['"secondary"']}
