AWSTemplateFormatVersion: "2010-09-09"
Description: The VPC of the clients, with the private zone and the source of the health checks.

Resources:
  Vpc:
    Type: AWS::EC2::VPC
    Properties:
      CidrBlock: 10.30.0.0/16
      EnableDnsHostnames: true
      Tags: [{Key: Name, Value: clients}]
  Routes:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Vpc}
  SubnetA:
    Type: AWS::EC2::Subnet
    Properties:
      VpcId: !Ref Vpc
      CidrBlock: 10.30.1.0/24
      AvailabilityZone: !Select [0, !GetAZs ""]
  RoutesA:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {RouteTableId: !Ref Routes, SubnetId: !Ref SubnetA}
  SubnetB:
    Type: AWS::EC2::Subnet
    Properties:
      VpcId: !Ref Vpc
      CidrBlock: 10.30.2.0/24
      AvailabilityZone: !Select [1, !GetAZs ""]
  RoutesB:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {RouteTableId: !Ref Routes, SubnetId: !Ref SubnetB}
  SubnetC:
    Type: AWS::EC2::Subnet
    Properties:
      VpcId: !Ref Vpc
      CidrBlock: 10.30.3.0/24
      AvailabilityZone: !Select [2, !GetAZs ""]
  RoutesC:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {RouteTableId: !Ref Routes, SubnetId: !Ref SubnetC}

  Zone:
    Type: AWS::Route53::HostedZone
    Properties:
      Name: shop.example
      VPCs: [{VPCId: !Ref Vpc, VPCRegion: !Ref "AWS::Region"}]

  # The checks start beside the clients, so that they also notice a lost region or peering connection.
  CheckSource:
    Type: AWS::Route53::HealthCheckSource
    Properties:
      HealthCheckSourceConfig:
        VpcId: !Ref Vpc
        SubnetConfigurationList:
          - SubnetId: !Ref SubnetA
            AvailabilityZoneId: !GetAtt SubnetA.AvailabilityZoneId
            SecurityGroupIdList: [!GetAtt Vpc.DefaultSecurityGroup]
          - SubnetId: !Ref SubnetB
            AvailabilityZoneId: !GetAtt SubnetB.AvailabilityZoneId
            SecurityGroupIdList: [!GetAtt Vpc.DefaultSecurityGroup]
          - SubnetId: !Ref SubnetC
            AvailabilityZoneId: !GetAtt SubnetC.AvailabilityZoneId
            SecurityGroupIdList: [!GetAtt Vpc.DefaultSecurityGroup]

Outputs:
  ClientVpcId:
    Value: !Ref Vpc
  RouteTableId:
    Value: !Ref Routes
    Export: {Name: clients-routes}
  ZoneId:
    Value: !Ref Zone
    Export: {Name: clients-zone}
  CheckSourceId:
    Value: !GetAtt CheckSource.HealthCheckSourceId
    Export: {Name: clients-check-source}
