AWSTemplateFormatVersion: "2010-09-09"
Description: The clients' route to one region, and that region's failover record with its health check.

Parameters:
  Role:
    Type: String
    AllowedValues: [PRIMARY, SECONDARY]
  Cidr:
    Type: String
  PeeringId:
    Type: String
  EndpointEntry:
    Type: String
    Description: The hosted zone ID and the DNS name of the endpoint, separated by a colon.
  ApiHost:
    Type: String
    Description: A name that always leads to this region's API.

Resources:
  Route:
    Type: AWS::EC2::Route
    Properties:
      RouteTableId: !ImportValue clients-routes
      DestinationCidrBlock: !Ref Cidr
      VpcPeeringConnectionId: !Ref PeeringId
  Check:
    Type: AWS::Route53::HealthCheck
    DependsOn: Route
    Properties:
      HealthCheckConfig:
        Type: HTTPS
        EndpointType: PRIVATE
        HealthCheckSourceId: !ImportValue clients-check-source
        FullyQualifiedDomainName: !Ref ApiHost
        EnableSNI: true
        ResourcePath: /prod/orders
        RequestInterval: 10
        FailureThreshold: 3
  Record:
    Type: AWS::Route53::RecordSet
    Properties:
      HostedZoneId: !ImportValue clients-zone
      Name: api.shop.example
      Type: A
      SetIdentifier: !Ref AWS::StackName
      Failover: !Ref Role
      HealthCheckId: !Ref Check
      AliasTarget:
        HostedZoneId: !Select [0, !Split [":", !Ref EndpointEntry]]
        DNSName: !Select [1, !Split [":", !Ref EndpointEntry]]
        EvaluateTargetHealth: false
