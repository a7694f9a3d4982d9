# Each subnet of Vpc has another way out, or lacks one for another reason.
Resources:
  Vpc:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: 10.1.0.0/16, EnableDnsHostnames: true}
  Gateway:
    Type: AWS::EC2::InternetGateway
  Attachment:
    Type: AWS::EC2::VPCGatewayAttachment
    Properties: {VpcId: !Ref Vpc, InternetGatewayId: !Ref Gateway}

  Isolated:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.1.0/24, AvailabilityZone: us-west-2a}

  Public:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.2.0/24, AvailabilityZone: us-west-2a}
  PublicTable:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Vpc}
  PublicAssociation:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Public, RouteTableId: !Ref PublicTable}
  PublicRoute:
    Type: AWS::EC2::Route
    DependsOn: Attachment
    Properties: {RouteTableId: !Ref PublicTable, DestinationCidrBlock: 0.0.0.0/0, GatewayId: !Ref Gateway}
  NatAddress:
    Type: AWS::EC2::EIP
  Nat:
    Type: AWS::EC2::NatGateway
    DependsOn: Attachment
    Properties: {SubnetId: !Ref Public, AllocationId: !GetAtt NatAddress.AllocationId}

  Private:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.3.0/24, AvailabilityZone: us-west-2a}
  PrivateTable:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Vpc}
  PrivateAssociation:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Private, RouteTableId: !Ref PrivateTable}
  PrivateRoute:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref PrivateTable, DestinationCidrBlock: 0.0.0.0/0, NatGatewayId: !Ref Nat}

  Stranded:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.4.0/24, AvailabilityZone: us-west-2a}
  StrandedTable:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Vpc}
  StrandedAssociation:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Stranded, RouteTableId: !Ref StrandedTable}
  StrandedRoute:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref StrandedTable, DestinationCidrBlock: 0.0.0.0/0, NatGatewayId: !Ref StrandedNat}
  StrandedNatAddress:
    Type: AWS::EC2::EIP
  StrandedNat:
    Type: AWS::EC2::NatGateway
    DependsOn: Attachment
    Properties: {SubnetId: !Ref Isolated, AllocationId: !GetAtt StrandedNatAddress.AllocationId}

  Filtered:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.5.0/24, AvailabilityZone: us-west-2a}
  FilteredTable:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Vpc}
  FilteredAssociation:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Filtered, RouteTableId: !Ref FilteredTable}
  FilteredRoute:
    Type: AWS::EC2::Route
    Properties: {RouteTableId: !Ref FilteredTable, DestinationCidrBlock: 0.0.0.0/0, NatGatewayId: !Ref Nat}
  Acl:
    Type: AWS::EC2::NetworkAcl
    Properties: {VpcId: !Ref Vpc}
  AclAssociation:
    Type: AWS::EC2::SubnetNetworkAclAssociation
    Properties: {SubnetId: !Ref Filtered, NetworkAclId: !Ref Acl}

  Storage:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.6.0/24, AvailabilityZone: us-west-2a}
  StorageTable:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Vpc}
  StorageAssociation:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Storage, RouteTableId: !Ref StorageTable}
  S3:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      ServiceName: com.amazonaws.us-west-2.s3
      RouteTableIds: [!Ref StorageTable]
      PolicyDocument: {Statement: [{Effect: Allow, Principal: "*", Action: "s3:PutObject", Resource: "*"}]}

  Open:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Vpc
      GroupDescription: open
      SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.0.0.0/8}]
  OnlyS3:
    Type: AWS::EC2::SecurityGroup
    Properties:
      VpcId: !Ref Vpc
      GroupDescription: only S3
      SecurityGroupEgress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, DestinationPrefixListId: !Ref S3List}]
  Ssm:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      ServiceName: com.amazonaws.us-west-2.ssm
      VpcEndpointType: Interface
      PrivateDnsEnabled: true
      SubnetIds: [!Ref Isolated]
      SecurityGroupIds: [!Ref Open]
  Logs:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      ServiceName: com.amazonaws.us-west-2.logs
      VpcEndpointType: Interface
      PrivateDnsEnabled: true
      SubnetIds: [!Ref Isolated]
      SecurityGroupIds: [!Ref OnlyS3]
  Sts:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      ServiceName: com.amazonaws.us-west-2.sts
      VpcEndpointType: Interface
      PrivateDnsEnabled: false
      SubnetIds: [!Ref Storage]
      SecurityGroupIds: [!Ref Open]

  # A spoke uses the NAT gateway and an endpoint of Vpc. Only the subnet Spoke has a return route from the NAT gateway.
  SpokeVpc:
    Type: AWS::EC2::VPC
    Properties: {CidrBlock: 10.2.0.0/16, EnableDnsHostnames: true}
  SpokeGroup:
    Type: AWS::EC2::SecurityGroup
    Properties: {VpcId: !Ref SpokeVpc, GroupDescription: spoke}
  Transit:
    Type: AWS::EC2::TransitGateway
    Properties: {DefaultRouteTableAssociation: disable}
  TransitTable:
    Type: AWS::EC2::TransitGatewayRouteTable
    Properties: {TransitGatewayId: !Ref Transit}
  HubLink:
    Type: AWS::EC2::TransitGatewayAttachment
    Properties: {TransitGatewayId: !Ref Transit, VpcId: !Ref Vpc, SubnetIds: [!Ref Private]}
  HubLinkAssociation:
    Type: AWS::EC2::TransitGatewayRouteTableAssociation
    Properties:
      TransitGatewayRouteTableId: !Ref TransitTable
      TransitGatewayAttachmentId: !Ref HubLink
  HubLinkRoute:
    Type: AWS::EC2::TransitGatewayRoute
    Properties:
      TransitGatewayRouteTableId: !Ref TransitTable
      TransitGatewayAttachmentId: !Ref HubLink
      DestinationCidrBlock: 0.0.0.0/0
  SpokeLink:
    Type: AWS::EC2::TransitGatewayAttachment
    Properties: {TransitGatewayId: !Ref Transit, VpcId: !Ref SpokeVpc, SubnetIds: [!Ref Spoke]}
  SpokeLinkAssociation:
    Type: AWS::EC2::TransitGatewayRouteTableAssociation
    Properties:
      TransitGatewayRouteTableId: !Ref TransitTable
      TransitGatewayAttachmentId: !Ref SpokeLink
  SpokeLinkRoute:
    Type: AWS::EC2::TransitGatewayRoute
    Properties:
      TransitGatewayRouteTableId: !Ref TransitTable
      TransitGatewayAttachmentId: !Ref SpokeLink
      DestinationCidrBlock: 10.2.0.0/16

  Spoke:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref SpokeVpc, CidrBlock: 10.2.7.0/24, AvailabilityZone: us-west-2a}
  SpokeTable:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref SpokeVpc}
  SpokeAssociation:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Spoke, RouteTableId: !Ref SpokeTable}
  SpokeRoute:
    Type: AWS::EC2::Route
    DependsOn: SpokeLink
    Properties: {RouteTableId: !Ref SpokeTable, DestinationCidrBlock: 0.0.0.0/0, TransitGatewayId: !Ref Transit}
  Return:
    Type: AWS::EC2::Route
    DependsOn: HubLink
    Properties: {RouteTableId: !Ref PublicTable, DestinationCidrBlock: 10.2.7.0/24, TransitGatewayId: !Ref Transit}

  OneWay:
    Type: AWS::EC2::Subnet
    Properties: {VpcId: !Ref SpokeVpc, CidrBlock: 10.2.8.0/24, AvailabilityZone: us-west-2a}
  OneWayTable:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref SpokeVpc}
  OneWayAssociation:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref OneWay, RouteTableId: !Ref OneWayTable}
  OneWayRoute:
    Type: AWS::EC2::Route
    DependsOn: SpokeLink
    Properties: {RouteTableId: !Ref OneWayTable, DestinationCidrBlock: 0.0.0.0/0, TransitGatewayId: !Ref Transit}
  StorageReturn:
    Type: AWS::EC2::Route
    DependsOn: HubLink
    Properties: {RouteTableId: !Ref StorageTable, DestinationCidrBlock: 10.2.0.0/16, TransitGatewayId: !Ref Transit}
  Zone:
    Type: AWS::Route53::HostedZone
    Properties: {Name: sts.us-west-2.amazonaws.com, VPCs: [{VPCId: !Ref SpokeVpc, VPCRegion: us-west-2}]}
  Alias:
    Type: AWS::Route53::RecordSet
    Properties:
      HostedZoneId: !Ref Zone
      Name: sts.us-west-2.amazonaws.com
      Type: A
      AliasTarget:
        HostedZoneId: !Select [0, !Split [":", !Select [0, !GetAtt Sts.DnsEntries]]]
        DNSName: !Select [1, !Split [":", !Select [0, !GetAtt Sts.DnsEntries]]]

  Api:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: public
      Body:
        openapi: 3.0.1
        info: {title: public, version: "1"}
        paths:
          /ok:
            get:
              responses: {"200": {description: ok}}
              x-amazon-apigateway-integration:
                type: mock
                requestTemplates: {application/json: '{"statusCode": 200}'}
                responses: {default: {statusCode: "200"}}
  Deployment:
    Type: AWS::ApiGateway::Deployment
    Properties: {RestApiId: !Ref Api, StageName: test}
  Colour:
    Type: AWS::SSM::Parameter
    Properties: {Name: colour, Type: String, Value: teal}
  Bucket:
    Type: AWS::S3::Bucket
    Properties: {BucketName: files}
  BucketPolicy:
    Type: AWS::S3::BucketPolicy
    Properties:
      Bucket: !Ref Bucket
      PolicyDocument:
        Statement:
          - {Effect: Deny, Principal: "*", Action: "s3:*", Resource: "arn:aws:s3:::files/locked"}
          - {Effect: Deny, Principal: "*", Action: "s3:*", Resource: "arn:aws:s3:::files/inside",
             Condition: {StringNotEquals: {"aws:SourceVpce": !Ref S3}}}
          - {Effect: Deny, Principal: "*", Action: "s3:PutObject", Resource: "arn:aws:s3:::files/encrypted",
             Condition: {"Null": {"s3:x-amz-server-side-encryption": "true"}}}
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Statement: [{Effect: Allow, Principal: {Service: lambda.amazonaws.com}, Action: "sts:AssumeRole"}]
      ManagedPolicyArns: ["arn:aws:iam::aws:policy/service-role/AWSLambdaVPCAccessExecutionRole"]
      Policies:
        - PolicyName: calls
          PolicyDocument:
            Statement:
              - {Effect: Allow, Action: "ssm:GetParameter", Resource: "arn:aws:ssm:*:*:parameter/colour"}
              - {Effect: Allow, Action: ["s3:*", "sts:AssumeRole", "secretsmanager:CreateSecret"], Resource: "*"}
              - {Effect: Allow, Action: "sqs:CreateQueue", Resource: "arn:aws:sqs:*:*:mine"}
              - {Effect: Allow, Action: "secretsmanager:GetSecretValue", Resource: "arn:aws:secretsmanager:*:*:secret:mine-??????"}
              - {Effect: Allow, Action: "athena:GetWorkGroup", Resource: "arn:aws:athena:*:*:workgroup/primary"}
  Powerless:
    Type: AWS::IAM::Role
    Properties:
      RoleName: powerless
      AssumeRolePolicyDocument: {Statement: [{Effect: Allow, Principal: {AWS: !GetAtt Role.Arn}, Action: "sts:AssumeRole"}]}
  Function:
    Type: AWS::Lambda::Function
    Properties:
      FunctionName: caller
      Role: !GetAtt Role.Arn
      Runtime: python3.13
      Handler: index.handler
      Timeout: 60
      Code:
        ZipFile: |
          import urllib.request
      
          def handler(event, context):
              def get(url):
                  try:
                      return urllib.request.urlopen(url, timeout=event["timeout"]).status
                  except urllib.error.HTTPError as response:
                      return response.code
      
              def client(service, role=None):
                  import boto3, botocore.config
                  keys = {}
                  if role:
                      arn = "arn:aws:iam::%s:role/%s" % (context.invoked_function_arn.split(":")[4], role)
                      c = client("sts").assume_role(RoleArn=arn, RoleSessionName="test")["Credentials"]
                      keys = dict(aws_access_key_id=c["AccessKeyId"], aws_secret_access_key=c["SecretAccessKey"],
                                  aws_session_token=c["SessionToken"])
                  once = botocore.config.Config(read_timeout=event["timeout"], retries={"max_attempts": 0})
                  return boto3.client(service, config=once, **keys)
      
              eval(event["call"], {"get": get, "client": client})
              return "ok"

Parameters:
  S3List: {Type: String}

Outputs:
  Isolated: {Value: !Ref Isolated}
  Public: {Value: !Ref Public}
  Private: {Value: !Ref Private}
  Stranded: {Value: !Ref Stranded}
  Filtered: {Value: !Ref Filtered}
  Storage: {Value: !Ref Storage}
  Spoke: {Value: !Ref Spoke}
  OneWay: {Value: !Ref OneWay}
  Open: {Value: !Ref Open}
  OnlyS3: {Value: !Ref OnlyS3}
  SpokeGroup: {Value: !Ref SpokeGroup}
  Api: {Value: !Ref Api}
  Role: {Value: !Ref Role}
