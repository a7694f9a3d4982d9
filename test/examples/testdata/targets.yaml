# An instance in one zone behind a network load balancer: directly on port 81, and through an application load balancer on port 80.
Resources:
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.44.0.0/16}}
  Near: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.44.1.0/24, AvailabilityZone: us-west-2a}}
  Far: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.44.2.0/24, AvailabilityZone: us-west-2b}}
  Outside: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.44.9.0/24, AvailabilityZone: us-west-2a}}
  Hosts: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.44.3.0/24, AvailabilityZone: us-west-2a}}
  Group:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Vpc
      GroupDescription: All subnets but Outside
      SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 80, ToPort: 80, CidrIp: 10.44.0.0/22}]
  Host:
    Type: AWS::EC2::Instance
    Properties: {ImageId: ami-0123456789abcdef0, InstanceType: t3.micro, SubnetId: !Ref Hosts, SecurityGroupIds: [!Ref Group]}
  Alb:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties: {Scheme: internal, Subnets: [!Ref Near, !Ref Far], SecurityGroups: [!Ref Group]}
  Nlb:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      Type: network
      Scheme: internal
      SubnetMappings: [{SubnetId: !Ref Near}, {SubnetId: !Ref Far, PrivateIPv4Address: 10.44.2.99}]
  HttpTargets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties: {VpcId: !Ref Vpc, Protocol: HTTP, Port: 80, Targets: [{Id: !Ref Host}]}
  TcpTargets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties: {VpcId: !Ref Vpc, Protocol: TCP, Port: 80, Targets: [{Id: !Ref Host}]}
  AlbTarget:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    DependsOn: AlbListener
    Properties: {VpcId: !Ref Vpc, Protocol: TCP, Port: 80, TargetType: alb, Targets: [{Id: !Ref Alb}]}
  AlbListener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties: {LoadBalancerArn: !Ref Alb, Protocol: HTTP, Port: 80, DefaultActions: [{Type: forward, TargetGroupArn: !Ref HttpTargets}]}
  ToAlb:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties: {LoadBalancerArn: !Ref Nlb, Protocol: TCP, Port: 80, DefaultActions: [{Type: forward, TargetGroupArn: !Ref AlbTarget}]}
  ToHost:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties: {LoadBalancerArn: !Ref Nlb, Protocol: TCP, Port: 81, DefaultActions: [{Type: forward, TargetGroupArn: !Ref TcpTargets}]}
Outputs:
  Vpc: {Value: !Ref Vpc}
  Acl: {Value: !GetAtt Vpc.DefaultNetworkAcl}
  Far: {Value: !Ref Far}
  Outside: {Value: !Ref Outside}
  Host: {Value: !Ref Host}
  Address: {Value: !GetAtt Host.PrivateIp}
  Alb: {Value: !GetAtt Alb.DNSName}
  Nlb: {Value: !GetAtt Nlb.DNSName}
