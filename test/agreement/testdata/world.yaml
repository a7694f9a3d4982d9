# This Go template creates a world in which every path is open. Its data is the type layout.
Resources:
{{- range $vpc, $net := .Networks}}
  {{$vpc}}:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: {{$net}}.0.0/16, EnableDnsSupport: true, EnableDnsHostnames: true}
  {{$vpc}}Table:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref {{$vpc}}}
  {{- range $i, $zone := $.Zones}}
  {{$vpc}}Subnet{{$i}}:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref {{$vpc}}, CidrBlock: {{$net}}.{{$i}}.0/24, AvailabilityZone: {{$zone}}}
  {{$vpc}}Subnet{{$i}}Routes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref {{$vpc}}Subnet{{$i}}, RouteTableId: !Ref {{$vpc}}Table}
  {{- end}}
{{- end}}

  # The hub's first two subnets are public. Its private subnet contains clients, and reaches the internet through NAT.
  PrivateSubnet:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Hub, CidrBlock: {{.Networks.Hub}}.9.0/24, AvailabilityZone: {{.ClientZone}}}
  PrivateTable:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Hub}
  PrivateSubnetRoutes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref PrivateSubnet, RouteTableId: !Ref PrivateTable}
  InternetGateway:
    Type: AWS::EC2::InternetGateway
  InternetAttachment:
    Type: AWS::EC2::VPCGatewayAttachment
    Properties: {VpcId: !Ref Hub, InternetGatewayId: !Ref InternetGateway}
  HubToInternet:
    Type: AWS::EC2::Route
    DependsOn: InternetAttachment
    Properties: {RouteTableId: !Ref HubTable, DestinationCidrBlock: 0.0.0.0/0, GatewayId: !Ref InternetGateway}
  NatAddress:
    Type: AWS::EC2::EIP
    Properties: {Domain: vpc}
  Nat:
    Type: AWS::EC2::NatGateway
    DependsOn: InternetAttachment
    Properties: {SubnetId: !Ref HubSubnet0, AllocationId: !GetAtt NatAddress.AllocationId}
  PrivateToNat:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref PrivateTable, DestinationCidrBlock: 0.0.0.0/0, NatGatewayId: !Ref Nat}

  Peering:
    Type: AWS::EC2::VPCPeeringConnection
    Properties: {VpcId: !Ref Peer, PeerVpcId: !Ref Hub}
  PeerToHub:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref PeerTable, DestinationCidrBlock: {{.Networks.Hub}}.0.0/16, VpcPeeringConnectionId: !Ref Peering}
  HubToPeer:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref HubTable, DestinationCidrBlock: {{.Networks.Peer}}.0.0/16, VpcPeeringConnectionId: !Ref Peering}

  # Only a change peers FarGateway with Gateway.
  FarGateway:
    Type: AWS::EC2::TransitGateway
  FarAttachment:
    Type: AWS::EC2::TransitGatewayAttachment
    Properties: {TransitGatewayId: !Ref FarGateway, VpcId: !Ref Spoke, SubnetIds: [!Ref SpokeSubnet0, !Ref SpokeSubnet1]}
  Gateway:
    Type: AWS::EC2::TransitGateway
{{- range $vpc, $other := pairs "Hub" "Spoke" "Spoke" "Hub"}}
  {{$vpc}}Attachment:
    Type: AWS::EC2::TransitGatewayAttachment
    Properties: {TransitGatewayId: !Ref Gateway, VpcId: !Ref {{$vpc}}, SubnetIds: [!Ref {{$vpc}}Subnet0, !Ref {{$vpc}}Subnet1]}
  {{$vpc}}To{{$other}}:
    Type: AWS::EC2::Route
    DependsOn: {{$vpc}}Attachment
    Properties: {RouteTableId: !Ref {{$vpc}}Table, DestinationCidrBlock: {{index $.Networks $other}}.0.0/16, TransitGatewayId: !Ref Gateway}
{{- end}}

{{- range list "Endpoint" "Client" "Nlb" "Alb" "Link" "Server"}}
  {{.}}Group:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Hub
      GroupDescription: {{.}}
      SecurityGroupIngress: [{IpProtocol: "-1", CidrIp: 0.0.0.0/0}]
{{- end}}

  Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcEndpointType: Interface
      ServiceName: !Sub com.amazonaws.${AWS::Region}.execute-api
      VpcId: !Ref Hub
      SubnetIds: [!Ref HubSubnet0{{if .EndpointInBothZones}}, !Ref HubSubnet1{{end}}]
      SecurityGroupIds: [!Ref EndpointGroup]
      PrivateDnsEnabled: true

  # The spoke resolves the APIs' default names in the hub.
  Inbound:
    Type: AWS::Route53Resolver::ResolverEndpoint
    Properties:
      Direction: INBOUND
      SecurityGroupIds: [!GetAtt Hub.DefaultSecurityGroup]
      IpAddresses: [{SubnetId: !Ref HubSubnet0, Ip: {{.Networks.Hub}}.0.53}, {SubnetId: !Ref HubSubnet1, Ip: {{.Networks.Hub}}.1.53}]
  Outbound:
    Type: AWS::Route53Resolver::ResolverEndpoint
    Properties:
      Direction: OUTBOUND
      SecurityGroupIds: [!GetAtt Spoke.DefaultSecurityGroup]
      IpAddresses: [{{range .Forwarding.Outbound}}{SubnetId: !Ref SpokeSubnet{{.}} }, {{end}}]
  Rule:
    Type: AWS::Route53Resolver::ResolverRule
    DependsOn: Inbound
    Properties:
      RuleType: FORWARD
      DomainName: !Sub execute-api.${AWS::Region}.amazonaws.com
      ResolverEndpointId: !GetAtt Outbound.ResolverEndpointId
      TargetIps: [{{range .Forwarding.Targets}}{Ip: {{$.Networks.Hub}}.{{.}}.53, Port: "53"}, {{end}}]
  RuleAssociation:
    Type: AWS::Route53Resolver::ResolverRuleAssociation
    Properties: {ResolverRuleId: !GetAtt Rule.ResolverRuleId, VPCId: !Ref Spoke}

  # Role belongs to the callers, and to the functions.
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement:
          - Effect: Allow
            Action: sts:AssumeRole
            Principal: {Service: [ec2.amazonaws.com, lambda.amazonaws.com], AWS: !Ref AWS::AccountId}
      Policies:
        - PolicyName: call
          PolicyDocument: {Statement: [{Effect: Allow, Action: ["execute-api:Invoke", "ec2:*"], Resource: "*"}]}
  GatewayRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement: [{Effect: Allow, Action: "sts:AssumeRole", Principal: {Service: apigateway.amazonaws.com}}]
      Policies:
        - PolicyName: read
          PolicyDocument: {Statement: [{Effect: Allow, Action: "s3:*", Resource: "*"}]}
  PowerlessRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement: [{Effect: Allow, Action: "sts:AssumeRole", Principal: {Service: apigateway.amazonaws.com}}]
  Profile:
    Type: AWS::IAM::InstanceProfile
    Properties: {Roles: [!Ref Role]}
  Bucket:
    Type: AWS::S3::Bucket

  Instance:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: ami-0123456789abcdef0
      InstanceType: t3.micro
      SubnetId: !Ref PrivateSubnet
      SecurityGroupIds: [!Ref ClientGroup]
      IamInstanceProfile: !Ref Profile
  Server:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: ami-0123456789abcdef0
      InstanceType: t3.micro
      SubnetId: !Ref HubSubnet0
      SecurityGroupIds: [!Ref ServerGroup]

{{- range $function, $handler := pairs "Caller" "call" "Backend" "respond"}}
  {{$function}}:
    Type: AWS::Lambda::Function
    Properties:
      Runtime: nodejs22.x
      Handler: index.{{$handler}}
      Timeout: 120
      Role: !GetAtt Role.Arn
      Code: {ZipFile: {{json $.FunctionCode}}}
      {{- if eq $function "Caller"}}
      VpcConfig: {SubnetIds: [!Ref PrivateSubnet], SecurityGroupIds: [!Ref ClientGroup]}
      {{- end}}
{{- end}}

  Certificate:
    Type: AWS::CertificateManager::Certificate
    Properties: {DomainName: "*.{{.PrivateZone}}", SubjectAlternativeNames: ["*.{{.PublicZone}}"], ValidationMethod: DNS}

{{- range $name, $type := pairs "Nlb" "network" "Alb" "application" "PublicAlb" "application"}}
  {{- $isNetwork := eq $type "network"}}
  {{$name}}:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    DependsOn: InternetAttachment
    Properties:
      Type: {{$type}}
      Scheme: {{if eq $name "PublicAlb"}}internet-facing{{else}}internal{{end}}
      Subnets: [!Ref HubSubnet0, !Ref HubSubnet1]
      SecurityGroups: [!Ref {{if $isNetwork}}Nlb{{else}}Alb{{end}}Group]
      {{- if $isNetwork}}
      LoadBalancerAttributes: [{Key: load_balancing.cross_zone.enabled, Value: "{{$.CrossZone}}"}]
      {{- end}}
  # The test registers the endpoint's addresses, for which CloudFormation has no attribute.
  {{$name}}ToEndpoint:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref Hub
      TargetType: ip
      Port: 443
      {{- if $isNetwork}}
      Protocol: TCP
      {{- else}}
      Protocol: HTTPS
      HealthCheckProtocol: HTTPS
      Matcher: {HttpCode: "200,403"}
      {{- end}}
  {{$name}}ToServer:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref Hub
      Port: 80
      Protocol: {{if $isNetwork}}TCP{{else}}HTTP{{end}}
      Targets: [{Id: !Ref Server}]
  {{$name}}Port443:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref {{$name}}
      Port: 443
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref {{$name}}ToEndpoint}]
      {{- if $isNetwork}}
      Protocol: TCP
      {{- else}}
      Protocol: HTTPS
      Certificates: [{CertificateArn: !Ref Certificate}]
      {{- end}}
  {{$name}}Port80:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref {{$name}}
      Port: 80
      Protocol: {{if $isNetwork}}TCP{{else}}HTTP{{end}}
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref {{$name}}ToServer}]
{{- end}}
  LinkV1:
    Type: AWS::ApiGateway::VpcLink
    Properties: {Name: v1, TargetArns: [!Ref Nlb]}
  LinkV2:
    Type: AWS::ApiGatewayV2::VpcLink
    Properties: {Name: v2, SubnetIds: [!Ref HubSubnet0, !Ref HubSubnet1], SecurityGroupIds: [!Ref LinkGroup]}

{{- range $api, $type := pairs "PrivateApi" "PRIVATE" "PublicApi" "REGIONAL"}}
  {{$api}}:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: {{$api}}
      EndpointConfiguration: {Types: [{{$type}}]{{if eq $type "PRIVATE"}}, VpcEndpointIds: [!Ref Endpoint]{{end}}}
      Policy: {{$.OpenPolicy}}
      Body: {{json $.Definition}}
  {{$api}}Deployment:
    Type: AWS::ApiGateway::Deployment
    Properties: {RestApiId: !Ref {{$api}}}
  {{$api}}Stage:
    Type: AWS::ApiGateway::Stage
    Properties:
      RestApiId: !Ref {{$api}}
      DeploymentId: !Ref {{$api}}Deployment
      StageName: prod
      CacheClusterEnabled: true
      CacheClusterSize: "0.5"
      Variables: {status: "200", privateApi: !Ref PrivateApi}
      MethodSettings: {{json $.MethodSettings}}
{{- end}}

{{- range $plan, $limits := pairs "Open" "Description: open" "Throttled" "Throttle: {RateLimit: 0, BurstLimit: 0}" "Spent" "Quota: {Limit: 0, Period: MONTH}"}}
  {{$plan}}Plan:
    Type: AWS::ApiGateway::UsagePlan
    Properties:
      ApiStages: [{ApiId: !Ref PrivateApi, Stage: !Ref PrivateApiStage}, {ApiId: !Ref PublicApi, Stage: !Ref PublicApiStage}]
      {{$limits}}
  {{$plan}}Key:
    Type: AWS::ApiGateway::ApiKey
    Properties: {Enabled: true, Value: key-of-the-usage-plan-{{$plan}}}
  {{$plan}}PlanKey:
    Type: AWS::ApiGateway::UsagePlanKey
    Properties: {KeyType: API_KEY, KeyId: !Ref {{$plan}}Key, UsagePlanId: !Ref {{$plan}}Plan}
{{- end}}

{{- range $domain, $label := pairs "Domain" "api" "NlbDomain" "nlb" "RuleDomain" "rule" "RoutedDomain" "routed"}}
  {{$domain}}:
    Type: AWS::ApiGateway::DomainNameV2
    Properties:
      DomainName: {{$label}}.{{$.PrivateZone}}
      CertificateArn: !Ref Certificate
      EndpointConfiguration: {Types: [PRIVATE]}
      Policy: {{$.OpenPolicy}}
  {{- if eq $domain "RuleDomain"}}
      RoutingMode: ROUTING_RULE_ONLY
  RoutingRule:
    Type: AWS::ApiGatewayV2::RoutingRule
    Properties:
      DomainNameArn: !GetAtt RuleDomain.DomainNameArn
      Priority: 1
      Conditions: [{MatchBasePaths: {AnyOf: [shop/v2]}}]
      Actions: [{InvokeApi: {ApiId: !Ref PrivateApi, Stage: !Ref PrivateApiStage, StripBasePath: true}}]
  {{- else}}
  {{$domain}}Mapping:
    Type: AWS::ApiGateway::BasePathMappingV2
    Properties: {DomainNameArn: !GetAtt {{$domain}}.DomainNameArn, BasePath: v1, RestApiId: !Ref PrivateApi, Stage: !Ref PrivateApiStage}
  {{- end}}
  {{$domain}}Access:
    Type: AWS::ApiGateway::DomainNameAccessAssociation
    Properties:
      DomainNameArn: !GetAtt {{$domain}}.DomainNameArn
      AccessAssociationSourceType: VPCE
      AccessAssociationSource: !Ref Endpoint
{{- end}}
  BrokenStage:
    Type: AWS::ApiGateway::Stage
    Properties: {RestApiId: !Ref PrivateApi, DeploymentId: !Ref PrivateApiDeployment, StageName: broken, Variables: {status: broken}}
  PublicDomain:
    Type: AWS::ApiGateway::DomainName
    Properties:
      DomainName: api.{{.PublicZone}}
      RegionalCertificateArn: !Ref Certificate
      EndpointConfiguration: {Types: [REGIONAL]}
  PublicDomainMapping:
    Type: AWS::ApiGateway::BasePathMapping
    Properties: {DomainName: !Ref PublicDomain, RestApiId: !Ref PublicApi, Stage: !Ref PublicApiStage}

  PrivateZone:
    Type: AWS::Route53::HostedZone
    Properties:
      Name: {{.PrivateZone}}
      VPCs:
      {{- range $vpc, $_ := .Networks}}
        - {VPCId: !Ref {{$vpc}}, VPCRegion: !Ref AWS::Region}
      {{- end}}
  PrivateRecords:
    Type: AWS::Route53::RecordSetGroup
    Properties:
      HostedZoneId: !Ref PrivateZone
      RecordSets:
        - Name: api.{{.PrivateZone}}
          Type: A
          AliasTarget:
            HostedZoneId: !Select [0, !Split [":", !Select [0, !GetAtt Endpoint.DnsEntries]]]
            DNSName: !Select [1, !Split [":", !Select [0, !GetAtt Endpoint.DnsEntries]]]
        - {Name: rule.{{.PrivateZone}}, Type: CNAME, TTL: "1", ResourceRecords: [api.{{.PrivateZone}}]}
        - {Name: routed.{{.PrivateZone}}, Type: CNAME, TTL: "1", ResourceRecords: [api.{{.PrivateZone}}]}
        - Name: nlb.{{.PrivateZone}}
          Type: A
          AliasTarget: {HostedZoneId: !GetAtt Nlb.CanonicalHostedZoneID, DNSName: !GetAtt Nlb.DNSName}
        - Name: alb.{{.PrivateZone}}
          Type: A
          AliasTarget: {HostedZoneId: !GetAtt Alb.CanonicalHostedZoneID, DNSName: !GetAtt Alb.DNSName}
        - Name: failover.{{.PrivateZone}}
          Type: A
          SetIdentifier: alb
          Failover: PRIMARY
          AliasTarget: {HostedZoneId: !GetAtt Alb.CanonicalHostedZoneID, DNSName: !GetAtt Alb.DNSName, EvaluateTargetHealth: true}
        - Name: failover.{{.PrivateZone}}
          Type: A
          SetIdentifier: server
          Failover: SECONDARY
          TTL: 60
          ResourceRecords: [!GetAtt Server.PrivateIp]
        - Name: weighted.{{.PrivateZone}}
          Type: A
          SetIdentifier: alb
          Weight: 1
          AliasTarget: {HostedZoneId: !GetAtt Alb.CanonicalHostedZoneID, DNSName: !GetAtt Alb.DNSName}
        - Name: weighted.{{.PrivateZone}}
          Type: A
          SetIdentifier: server
          Weight: 1
          TTL: 60
          ResourceRecords: [!GetAtt Server.PrivateIp]
        - Name: latency.{{.PrivateZone}}
          Type: A
          SetIdentifier: near
          Region: us-west-1
          TTL: 60
          ResourceRecords: [!GetAtt Server.PrivateIp]
        - Name: latency.{{.PrivateZone}}
          Type: A
          SetIdentifier: far
          Region: eu-west-1
          TTL: 60
          ResourceRecords: [{{.Networks.Hub}}.255.9]
        - Name: multivalue.{{.PrivateZone}}
          Type: A
          SetIdentifier: server
          MultiValueAnswer: true
          TTL: 60
          ResourceRecords: [!GetAtt Server.PrivateIp]
        - Name: multivalue.{{.PrivateZone}}
          Type: A
          SetIdentifier: gone
          MultiValueAnswer: true
          HealthCheckId: !Ref FailingCheck
          TTL: 60
          ResourceRecords: [{{.Networks.Hub}}.255.9]
  FailingCheck:
    Type: AWS::Route53::HealthCheck
    Properties:
      HealthCheckConfig: {Type: CALCULATED, HealthThreshold: 0, Inverted: true}
  PublicZone:
    Type: AWS::Route53::HostedZone
    Properties: {Name: {{.PublicZone}}}
  PublicRecords:
    Type: AWS::Route53::RecordSetGroup
    Properties:
      HostedZoneId: !Ref PublicZone
      RecordSets:
        - Name: api.{{.PublicZone}}
          Type: A
          AliasTarget: {HostedZoneId: !GetAtt PublicDomain.RegionalHostedZoneId, DNSName: !GetAtt PublicDomain.RegionalDomainName}
        - Name: alb.{{.PublicZone}}
          Type: A
          AliasTarget: {HostedZoneId: !GetAtt PublicAlb.CanonicalHostedZoneID, DNSName: !GetAtt PublicAlb.DNSName}

Outputs:
{{- range $vpc, $_ := .Networks}}
  {{$vpc}}Acl: {Value: !GetAtt {{$vpc}}.DefaultNetworkAcl}
  {{$vpc}}Group: {Value: !GetAtt {{$vpc}}.DefaultSecurityGroup}
{{- end}}
  EndpointName: {Value: !Select [1, !Split [":", !Select [0, !GetAtt Endpoint.DnsEntries]]]}
  NlbName: {Value: !GetAtt Nlb.DNSName}
  ServerAddress: {Value: !GetAtt Server.PrivateIp}
  RuleId: {Value: !GetAtt Rule.ResolverRuleId}
  RoleArn: {Value: !GetAtt Role.Arn}
  RoutedDomainId: {Value: !GetAtt RoutedDomain.DomainNameId}
  DomainId: {Value: !GetAtt Domain.DomainNameId}
