# One private API with a method for each kind of backend, and load balancers in front of it and behind it.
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
  Group:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: shop
      VpcId: !Ref Vpc
      SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 80, ToPort: 443, CidrIp: 10.1.0.0/16}]
  # The other hosts depend on the endpoint, so that it gets the address 10.1.1.4.
  Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      VpcEndpointType: Interface
      ServiceName: com.amazonaws.us-west-2.execute-api
      PrivateDnsEnabled: true
      SubnetIds: [!Ref SubnetA]
      SecurityGroupIds: [!Ref Group]
  Server:
    Type: AWS::EC2::Instance
    Properties: {ImageId: ami-12345678, SubnetId: !Ref SubnetB, PrivateIpAddress: 10.1.2.50, SecurityGroupIds: [!Ref Group]}
  Files:
    Type: AWS::S3::Bucket
    Properties: {BucketName: files}
  Role:
    Type: AWS::IAM::Role
    Properties:
      RoleName: shop
      AssumeRolePolicyDocument:
        Statement: [{Effect: Allow, Principal: {Service: [lambda.amazonaws.com, apigateway.amazonaws.com]}, Action: sts:AssumeRole}]
      ManagedPolicyArns: [arn:aws:iam::aws:policy/service-role/AWSLambdaVPCAccessExecutionRole]
      Policies:
        - PolicyName: shop
          PolicyDocument: {Statement: [{Effect: Allow, Action: [s3:GetObject, s3:DeleteObject, lambda:InvokeFunction], Resource: "*"}]}
  Worker:
    Type: AWS::Lambda::Function
    DependsOn: Endpoint
    Properties:
      FunctionName: worker
      Runtime: python3.13
      Handler: index.handler
      Role: !GetAtt Role.Arn
      Code: {ZipFile: "def handler(event, context): pass"}
      VpcConfig: {SubnetIds: [!Ref SubnetA], SecurityGroupIds: [!Ref Group]}
  Misnamed:
    Type: AWS::Lambda::Function
    Properties: {Runtime: python3.13, Handler: other.handler, Role: !GetAtt Role.Arn, Code: {ZipFile: pass}}

  Certificate:
    Type: AWS::CertificateManager::Certificate
    Properties: {DomainName: shop.example.com}
  Front:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    DependsOn: Endpoint
    Properties: {Name: front, Scheme: internal, Subnets: [!Ref SubnetA, !Ref SubnetB], SecurityGroups: [!Ref Group]}
  Interfaces:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties: {VpcId: !Ref Vpc, TargetType: ip, Protocol: HTTPS, Port: 443, Matcher: {HttpCode: "403"}, Targets: [{Id: 10.1.1.4}]}
  Servers:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties: {VpcId: !Ref Vpc, Protocol: HTTP, Port: 80, Targets: [{Id: !Ref Server}]}
  Empty:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties: {VpcId: !Ref Vpc, Protocol: HTTP, Port: 80}
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Front
      Protocol: HTTPS
      Port: 443
      Certificates: [{CertificateArn: !Ref Certificate}]
      DefaultActions: [{Type: fixed-response, FixedResponseConfig: {StatusCode: "200"}}]
  ToAPI:
    Type: AWS::ElasticLoadBalancingV2::ListenerRule
    Properties:
      ListenerArn: !Ref Listener
      Priority: 1
      Conditions: [{Field: path-pattern, Values: [/api/*]}]
      Actions: [{Type: forward, TargetGroupArn: !Ref Interfaces}]
      Transforms:
        - {Type: url-rewrite, UrlRewriteConfig: {Rewrites: [{Regex: "^/api/(.*)", Replace: /prod/$1}]}}
        - Type: host-header-rewrite
          HostHeaderRewriteConfig: {Rewrites: [{Regex: "^.*$", Replace: !Sub "${Api}.execute-api.us-west-2.amazonaws.com"}]}
  ToServers:
    Type: AWS::ElasticLoadBalancingV2::ListenerRule
    Properties:
      ListenerArn: !Ref Listener
      Priority: 2
      Conditions: [{Field: path-pattern, Values: [/server]}]
      Actions: [{Type: forward, TargetGroupArn: !Ref Servers}]
  ToEmpty:
    Type: AWS::ElasticLoadBalancingV2::ListenerRule
    Properties:
      ListenerArn: !Ref Listener
      Priority: 3
      Conditions: [{Field: path-pattern, Values: [/empty]}]
      Actions: [{Type: forward, TargetGroupArn: !Ref Empty}]
  Redirect:
    Type: AWS::ElasticLoadBalancingV2::ListenerRule
    Properties:
      ListenerArn: !Ref Listener
      Priority: 4
      Conditions: [{Field: path-pattern, Values: [/old]}]
      Actions: [{Type: redirect, RedirectConfig: {Path: /new, StatusCode: HTTP_301}}]
  Zone:
    Type: AWS::Route53::HostedZone
    Properties: {Name: example.com, VPCs: [{VPCId: !Ref Vpc, VPCRegion: us-west-2}]}
  Record:
    Type: AWS::Route53::RecordSet
    Properties:
      HostedZoneId: !Ref Zone
      Name: shop.example.com
      Type: A
      AliasTarget: {DNSName: !GetAtt Front.DNSName, HostedZoneId: !GetAtt Front.CanonicalHostedZoneID}

  Back:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties: {Name: back, Type: network, Scheme: internal, Subnets: [!Ref SubnetB]}
  ToFront:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    DependsOn: Listener
    Properties: {VpcId: !Ref Vpc, TargetType: alb, Protocol: TCP, Port: 443, HealthCheckProtocol: HTTPS, Targets: [{Id: !Ref Front}]}
  BackListener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties: {LoadBalancerArn: !Ref Back, Protocol: TCP, Port: 443, DefaultActions: [{Type: forward, TargetGroupArn: !Ref ToFront}]}
  Link:
    Type: AWS::ApiGateway::VpcLink
    Properties: {Name: link, TargetArns: [!Ref Back]}

  Deployment:
    Type: AWS::ApiGateway::Deployment
    Properties: {RestApiId: !Ref Api, StageName: prod}
  Api:
    Type: AWS::ApiGateway::RestApi
    Properties:
      Name: shop
      EndpointConfiguration: {Types: [PRIVATE]}
      Policy: {Statement: [{Effect: Allow, Principal: "*", Action: execute-api:Invoke, Resource: "execute-api:/*"}]}
      Body:
        openapi: 3.0.1
        info: {title: shop, version: "1"}
        paths:
          /ok:
            get:
              responses: {"200": {description: any}}
              x-amazon-apigateway-integration:
                type: mock
                requestTemplates: {application/json: '{"statusCode": 200}'}
                responses: {default: {statusCode: "200"}}
          /gone:
            get:
              responses: {"410": {description: any}}
              x-amazon-apigateway-integration:
                type: mock
                requestTemplates: {application/json: '{"statusCode": 200}'}
                responses: {default: {statusCode: "410"}}
          /signed:
            get:
              x-amazon-apigateway-auth: {type: AWS_IAM}
              responses: {"200": {description: any}}
              x-amazon-apigateway-integration:
                type: mock
                requestTemplates: {application/json: '{"statusCode": 200}'}
                responses: {default: {statusCode: "200"}}
          /echo:
            post:
              responses: {"200": {description: any}}
              x-amazon-apigateway-integration:
                type: mock
                requestTemplates: {application/json: '{"statusCode": $input.body}'}
                responses: {default: {statusCode: "200"}}
          /worker:
            get:
              x-amazon-apigateway-integration:
                type: aws_proxy
                httpMethod: POST
                credentials: !GetAtt Role.Arn
                uri: !Sub arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/${Worker.Arn}/invocations
          /misnamed:
            get:
              x-amazon-apigateway-integration:
                type: aws_proxy
                httpMethod: POST
                credentials: !GetAtt Role.Arn
                uri: !Sub arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/${Misnamed.Arn}/invocations
          /read:
            get:
              responses: {"200": {description: any}}
              x-amazon-apigateway-integration:
                type: aws
                httpMethod: GET
                credentials: !GetAtt Role.Arn
                uri: arn:aws:apigateway:us-west-2:s3:path/files/a
                responses: {default: {statusCode: "200"}}
          /delete:
            get:
              responses: {"200": {description: any}}
              x-amazon-apigateway-integration:
                type: aws
                httpMethod: DELETE
                credentials: !GetAtt Role.Arn
                uri: arn:aws:apigateway:us-west-2:s3:path/files/a
                responses: {default: {statusCode: "200"}}
          /write:
            post:
              responses: {"200": {description: any}}
              x-amazon-apigateway-integration:
                type: aws
                httpMethod: POST
                credentials: !GetAtt Role.Arn
                uri: arn:aws:apigateway:us-west-2:s3:path/files/a
                responses: {default: {statusCode: "200"}}
          /stream:
            get:
              responses: {"200": {description: any}}
              x-amazon-apigateway-integration:
                type: aws
                httpMethod: POST
                credentials: !GetAtt Role.Arn
                uri: arn:aws:apigateway:us-west-2:kinesis:action/ListStreams
                responses: {default: {statusCode: "200"}}
          /linked:
            get:
              x-amazon-apigateway-integration:
                type: http_proxy
                httpMethod: GET
                connectionType: VPC_LINK
                connectionId: !Ref Link
                uri: https://shop.example.com/
          /closed:
            get:
              x-amazon-apigateway-integration:
                type: http_proxy
                httpMethod: GET
                connectionType: VPC_LINK
                connectionId: !Ref Link
                uri: http://shop.example.com:81/
          /remapped:
            get:
              responses: {"201": {description: any}}
              x-amazon-apigateway-integration:
                type: http
                httpMethod: GET
                connectionType: VPC_LINK
                connectionId: !Ref Link
                uri: https://shop.example.com/
                responses: {default: {statusCode: "201"}}
          /unmapped:
            get:
              responses: {"200": {description: any}}
              x-amazon-apigateway-integration:
                type: http
                httpMethod: GET
                connectionType: VPC_LINK
                connectionId: !Ref Link
                uri: https://shop.example.com/old
                responses: {"200": {statusCode: "200"}}
