{{- /* The template of a generated application. Its data is a design. */ -}}
Resources:
{{- template "vpc" (vpc "App" 1)}}
  Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref App
      VpcEndpointType: Interface
      PrivateDnsEnabled: true
      ServiceName: com.amazonaws.us-west-2.execute-api
      SubnetIds: [{{range .EndpointZones}}!Ref App{{.}}, {{end}}]
      SecurityGroupIds: [!Ref AppOpen]
  Role:
    Type: AWS::IAM::Role
    Properties:
      ManagedPolicyArns: ["arn:aws:iam::aws:policy/service-role/AWSLambdaVPCAccessExecutionRole"]
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Principal: {Service: lambda.amazonaws.com}, Action: "sts:AssumeRole"}]

{{- range $tier := .Tiers}}
  Api{{.Number}}:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: api{{.Number}}
      EndpointConfiguration: {Types: [PRIVATE]}
      Policy: {Statement: [{Effect: Allow, Principal: "*", Action: "execute-api:Invoke", Resource: "execute-api:/*"}]}
  Deployment{{.Number}}:
    Type: AWS::ApiGateway::Deployment
    DependsOn: Method{{.Number}}
    Properties: {RestApiId: !Ref Api{{.Number}}, StageName: prod}
  Method{{.Number}}:
    Type: AWS::ApiGateway::Method
    Properties:
      RestApiId: !Ref Api{{.Number}}
      ResourceId: !GetAtt Api{{.Number}}.RootResourceId
      HttpMethod: GET
      AuthorizationType: NONE
      Integration:
{{- if .IsFunction}}
        Type: AWS_PROXY
        IntegrationHttpMethod: POST
        Uri: !Sub arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/${Function{{.Number}}.Arn}/invocations
  Permission{{.Number}}:
    Type: AWS::Lambda::Permission
    Properties: {FunctionName: !Ref Function{{.Number}}, Action: "lambda:InvokeFunction", Principal: apigateway.amazonaws.com}
  Function{{.Number}}:
    Type: AWS::Lambda::Function
    Properties:
      Role: !GetAtt Role.Arn
      Runtime: python3.13
      Handler: index.handler
      Timeout: 10
      VpcConfig: {SubnetIds: [{{range .Zones}}!Ref App{{.}}, {{end}}], SecurityGroupIds: [!Ref AppOpen]}
      Environment:
        Variables: {URLS: !Sub "{{$.URLsOf $tier}}", DATABASES: "{{$.DatabasesOf $tier}}", POOLS: "{{$.Pools}}"}
      Code: {ZipFile: {{code}}}
{{- else}}
        Type: HTTP_PROXY
        IntegrationHttpMethod: GET
        ConnectionType: VPC_LINK
        ConnectionId: !Ref Link{{.Number}}
        Uri: !Sub http://${Balancer{{.Number}}.DNSName}/
  Link{{.Number}}:
    Type: AWS::ApiGateway::VpcLink
    Properties: {Name: link{{.Number}}, TargetArns: [!Ref Balancer{{.Number}}]}
  Balancer{{.Number}}:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      Type: network
      Scheme: internal
      Subnets: [!Ref Appa, !Ref Appb, !Ref Appc]
      LoadBalancerAttributes: [{Key: load_balancing.cross_zone.enabled, Value: "true"}]
  Listener{{.Number}}:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer{{.Number}}
      Protocol: TCP
      Port: 80
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref Group{{.Number}}}]
  Group{{.Number}}:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref App
      Protocol: TCP
      Port: 80
      HealthCheckIntervalSeconds: 30
      HealthyThresholdCount: 2
      UnhealthyThresholdCount: 2
      Targets: [{{range $i, $zone := .Zones}}{Id: !Ref Server{{$tier.Number}}x{{$i}}}, {{end}}]
{{- range $i, $zone := .Zones}}
  Server{{$tier.Number}}x{{$i}}:
    Type: AWS::EC2::Instance
    Properties: {ImageId: ami-0123456789abcdef0, SubnetId: !Ref App{{$zone}}, SecurityGroupIds: [!Ref AppOpen]}
{{- end}}
{{- end}}
{{- end}}

{{- if .DatabaseZones}}
  Zone:
    Type: AWS::Route53::HostedZone
    Properties:
      Name: shop.example
      VPCs: [{VPCId: !Ref {{if .InboundZones}}Hub{{else}}App{{end}}, VPCRegion: us-west-2}]
{{- range $i, $zone := .DatabaseZones}}
  Database{{$i}}:
    Type: AWS::EC2::Instance
    Properties: {ImageId: ami-0123456789abcdef0, SubnetId: !Ref App{{$zone}}, SecurityGroupIds: [!Ref AppOpen]}
  Record{{$i}}:
    Type: AWS::Route53::RecordSet
    Properties: {HostedZoneId: !Ref Zone, Name: db{{$i}}.shop.example, Type: A, TTL: "120", ResourceRecords: [!GetAtt Database{{$i}}.PrivateIp]}
{{- end}}
{{- end}}

{{- if .InboundZones}}
{{- template "vpc" (vpc "Hub" 2)}}
  Peering:
    Type: AWS::EC2::VPCPeeringConnection
    Properties: {VpcId: !Ref App, PeerVpcId: !Ref Hub}
{{- range zones}}
  ToHub{{.}}:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref AppRoutes{{.}}, DestinationCidrBlock: 10.2.0.0/16, VpcPeeringConnectionId: !Ref Peering}
  FromHub{{.}}:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref HubRoutes{{.}}, DestinationCidrBlock: 10.1.0.0/16, VpcPeeringConnectionId: !Ref Peering}
{{- end}}
  Inbound:
    Type: AWS::Route53Resolver::ResolverEndpoint
    Properties:
      Direction: INBOUND
      SecurityGroupIds: [!Ref HubOpen]
      IpAddresses: [{{range $i, $zone := .InboundZones}}{SubnetId: !Ref Hub{{$zone}}, Ip: 10.2.{{number $zone}}.5{{$i}}}, {{end}}]
  Outbound:
    Type: AWS::Route53Resolver::ResolverEndpoint
    Properties:
      Direction: OUTBOUND
      SecurityGroupIds: [!Ref AppOpen]
      IpAddresses: [{{range .OutboundZones}}{SubnetId: !Ref App{{.}}}, {{end}}]
  Rule:
    Type: AWS::Route53Resolver::ResolverRule
    DependsOn: Inbound
    Properties:
      RuleType: FORWARD
      DomainName: shop.example
      ResolverEndpointId: !Ref Outbound
      TargetIps: [{{range $i, $zone := .InboundZones}}{Ip: 10.2.{{number $zone}}.5{{$i}}}, {{end}}]
  RuleInUse:
    Type: AWS::Route53Resolver::ResolverRuleAssociation
    Properties: {ResolverRuleId: !Ref Rule, VPCId: !Ref App}
{{- end}}

{{- if .NATZones}}
  Gateway: {Type: AWS::EC2::InternetGateway}
  Attached:
    Type: AWS::EC2::VPCGatewayAttachment
    Properties: {VpcId: !Ref App, InternetGatewayId: !Ref Gateway}
  PublicRoutes:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref App}
  Internet:
    Type: AWS::EC2::Route
    DependsOn: Attached
    Properties: {RouteTableId: !Ref PublicRoutes, DestinationCidrBlock: 0.0.0.0/0, GatewayId: !Ref Gateway}
{{- range .NATZones}}
  Public{{.}}:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref App, CidrBlock: 10.1.1{{number .}}.0/24, AvailabilityZone: us-west-2{{.}}}
  PublicRouted{{.}}:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Public{{.}}, RouteTableId: !Ref PublicRoutes}
  Address{{.}}:
    Type: AWS::EC2::EIP
    Properties: {Domain: vpc}
  Nat{{.}}:
    Type: AWS::EC2::NatGateway
    DependsOn: Attached
    Properties: {SubnetId: !Ref Public{{.}}, AllocationId: !GetAtt Address{{.}}.AllocationId}
{{- end}}
{{- range zones}}
  WayOut{{.}}:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref AppRoutes{{.}}, DestinationCidrBlock: 0.0.0.0/0, NatGatewayId: !Ref Nat{{$.NATFor .}}}
{{- end}}
{{- end}}

Outputs:
  Url: {Value: !Sub "https://${Api0}.execute-api.us-west-2.amazonaws.com/prod/"}
{{- range $tier := .Tiers}}
  Urls{{.Number}}: {Value: !Sub " {{$.URLsOf $tier}}"}
{{- end}}

{{- define "vpc"}}
  {{.Name}}:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: 10.{{.Number}}.0.0/16, EnableDnsHostnames: true}
  {{.Name}}Open:
    Type: AWS::EC2::SecurityGroup
    Properties: {VpcId: !Ref {{.Name}}, GroupDescription: open, SecurityGroupIngress: [{IpProtocol: "-1", CidrIp: 10.0.0.0/8}]}
{{- range zones}}
  {{$.Name}}{{.}}:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref {{$.Name}}, CidrBlock: 10.{{$.Number}}.{{number .}}.0/24, AvailabilityZone: us-west-2{{.}}}
  {{$.Name}}Routes{{.}}:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref {{$.Name}}}
  {{$.Name}}Routed{{.}}:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref {{$.Name}}{{.}}, RouteTableId: !Ref {{$.Name}}Routes{{.}}}
{{- end}}
{{- end}}
