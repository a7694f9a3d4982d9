AWSTemplateFormatVersion: "2010-09-09"
Description: An internal application load balancer that serves a private API under a custom domain name.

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
  DomainName:
    Type: String
    Default: orders.example.com
    Description: On AWS, you must control this name in the public DNS to validate the certificate.

Resources:
  Certificate:
    Type: AWS::CertificateManager::Certificate
    Properties:
      DomainName: !Ref DomainName
      ValidationMethod: DNS

  # The domain name tells API Gateway which API a Host header stands for.
  Domain:
    Type: AWS::ApiGateway::DomainName
    Properties:
      DomainName: !Ref DomainName
      RegionalCertificateArn: !Ref Certificate
      SecurityPolicy: TLS_1_2
      EndpointConfiguration:
        Types: [REGIONAL]
  Mapping:
    Type: AWS::ApiGateway::BasePathMapping
    Properties:
      DomainName: !Ref Domain
      RestApiId: !Ref ApiId
      Stage: prod

  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      Type: application
      Scheme: internal
      Subnets: !Ref SubnetIds
      SecurityGroups: [!Ref BalancerGroupId]
      LoadBalancerAttributes:
        - {Key: idle_timeout.timeout_seconds, Value: "30"}
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref VpcId
      TargetType: ip
      Protocol: HTTPS
      Port: 443
      HealthCheckProtocol: HTTPS
      # A health check names no API, so the endpoint answers it with 403.
      Matcher:
        HttpCode: 200,403
      Targets:
        - Id: !Select [0, !Ref EndpointAddresses]
        - Id: !Select [1, !Ref EndpointAddresses]
  Https:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: HTTPS
      Port: 443
      SslPolicy: ELBSecurityPolicy-TLS13-1-2-2021-06
      Certificates:
        - CertificateArn: !Ref Certificate
      DefaultActions:
        - Type: forward
          TargetGroupArn: !Ref Targets
  HideAdmin:
    Type: AWS::ElasticLoadBalancingV2::ListenerRule
    Properties:
      ListenerArn: !Ref Https
      Priority: 10
      Conditions:
        - Field: path-pattern
          Values: [/admin/*]
      Actions:
        - Type: fixed-response
          FixedResponseConfig:
            StatusCode: "404"
            ContentType: text/plain
            MessageBody: Not here
  Http:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: HTTP
      Port: 80
      DefaultActions:
        - Type: redirect
          RedirectConfig:
            Protocol: HTTPS
            Port: "443"
            StatusCode: HTTP_301

  Zone:
    Type: AWS::Route53::HostedZone
    Properties:
      Name: !Ref DomainName
      VPCs:
        - VPCId: !Ref VpcId
          VPCRegion: !Ref AWS::Region
  Alias:
    Type: AWS::Route53::RecordSet
    Properties:
      HostedZoneId: !Ref Zone
      Name: !Ref DomainName
      Type: A
      AliasTarget:
        DNSName: !Sub dualstack.${Balancer.DNSName}
        HostedZoneId: !GetAtt Balancer.CanonicalHostedZoneID

Outputs:
  Url:
    Value: !Sub https://${DomainName}/
  TargetGroupArn:
    Value: !Ref Targets
