Description: A public API whose methods call a load balancer in ways that AWS accepts or refuses.
Resources:
  Network: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.1.0.0/16}}
  A: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Network, CidrBlock: 10.1.1.0/24, AvailabilityZone: us-west-2a}}
  B: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Network, CidrBlock: 10.1.2.0/24, AvailabilityZone: us-west-2b}}
  Public: {Type: AWS::CertificateManager::Certificate, Properties: {DomainName: public.example.com}}
  Private:
    Type: AWS::CertificateManager::Certificate
    Properties:
      DomainName: private.example.com
      CertificateAuthorityArn: !Sub arn:aws:acm-pca:us-west-2:${AWS::AccountId}:certificate-authority/1234
  Balancer: {Type: AWS::ElasticLoadBalancingV2::LoadBalancer, Properties: {Scheme: internal, Subnets: [!Ref A, !Ref B]}}
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: HTTPS
      Port: 443
      Certificates: [{CertificateArn: !Ref Public}]
      DefaultActions: [{Type: fixed-response, FixedResponseConfig: {StatusCode: "200"}}]
  Second:
    Type: AWS::ElasticLoadBalancingV2::ListenerCertificate
    Properties: {ListenerArn: !Ref Listener, Certificates: [{CertificateArn: !Ref Private}]}
  Link:
    Type: AWS::ApiGatewayV2::VpcLink
    Properties: {Name: shop, SubnetIds: [!Ref A], SecurityGroupIds: [!GetAtt Network.DefaultSecurityGroup]}
  Api:
    Type: AWS::ApiGateway::RestApi
    Properties:
      EndpointConfiguration: {Types: [REGIONAL]}
      Body:
        openapi: 3.0.1
        info: {title: shop, version: "1"}
        paths:
          /public:
            get:
              x-amazon-apigateway-integration: {
                type: http_proxy, httpMethod: GET, connectionType: VPC_LINK, connectionId: !Ref Link, integrationTarget: !Ref Balancer,
                uri: "https://public.example.com/"}
          /private:
            get:
              x-amazon-apigateway-integration: {
                type: http_proxy, httpMethod: GET, connectionType: VPC_LINK, connectionId: !Ref Link, integrationTarget: !Ref Balancer,
                uri: "https://private.example.com/"}
          /insecure:
            get:
              x-amazon-apigateway-integration: {
                type: http_proxy, httpMethod: GET, connectionType: VPC_LINK, connectionId: !Ref Link, integrationTarget: !Ref Balancer,
                uri: "https://private.example.com/", tlsConfig: {insecureSkipVerification: true}}
          /misnamed:
            get:
              x-amazon-apigateway-integration: {
                type: http_proxy, httpMethod: GET, connectionType: VPC_LINK, connectionId: !Ref Link, integrationTarget: !Ref Balancer,
                uri: "https://other.example.com/", tlsConfig: {insecureSkipVerification: true}}
          /unmapped/{id}:
            get:
              x-amazon-apigateway-integration: {
                type: http_proxy, httpMethod: GET, connectionType: VPC_LINK, connectionId: !Ref Link, integrationTarget: !Ref Balancer,
                uri: "https://public.example.com/{id}"}
  Deployment: {Type: AWS::ApiGateway::Deployment, Properties: {RestApiId: !Ref Api, StageName: prod}}
Outputs:
  Url:
    Value: !Sub https://${Api}.execute-api.${AWS::Region}.amazonaws.com/prod
