package auth

// manualCommands lists the actions that commands need. Commands are separated by commas, and actions by spaces.
// An action without a prefix is one of Postern's own.
var manualCommands = []struct{ commands, actions, note string }{
	{"wait", "Wait", "To explain a delay, it also needs `postern:Status` and `postern:FollowDnsChanges`."},
	{"status, top", "Status GetSettings ListCertificates FollowDnsChanges", ""},
	{"doctor", "Status GetSettings ListCertificates FollowDnsChanges Wait", ""},
	{"check", "ExplainConnection Wait", "Outside the first account, it covers only the caller's account."},
	{"warnings", "ListWarnings ExplainConnection", ""},
	{"logs", "ReadLogs", ""},
	{
		"vpc exec", "GetSettings EnsureClient Wait",
		"`--name` also needs `postern:KeepServer` and `postern:RemoveServer`. An instance needs " +
			"`postern:CreateInstanceSession` on its ARN, which gives the caller the credentials of its role.",
	},
	{"vpc browse", "EnsureClient Wait", ""},
	{"vpc list", "ListServers", ""},
	{"vpc why", "ExplainConnection", "The client and the target must belong to the caller's account."},
	{
		"policy explain", "ListDecisions",
		"`--decision` needs `postern:ExplainDecision` instead. The policies of other accounts are omitted.",
	},
	{"policy diff", "TryPolicy", "Only `--live` needs the action."},
	{
		"api rollout", "GetCanaryCounts ReadRequests apigateway:GET apigateway:POST apigateway:PATCH",
		"It reads the API, creates a deployment and patches the stage.",
	},
	{
		"api bench", "GetSettings EnsureClient Wait Status ExplainConnection ReadRequests apigateway:GET",
		"A private API or a URL also needs `ec2:DescribeVpcEndpoints` and `ec2:DescribeNetworkInterfaces`.",
	},
	{
		"staleness",
		"GetSettings EnsureClient Wait Status ListAuditEvents FollowDnsChanges ExplainConnection ReadRequests " +
			"apigateway:GET",
		"A private API also needs `ec2:DescribeVpcEndpoints` and `ec2:DescribeNetworkInterfaces`.",
	},
	{
		"function serve", "UpdateSettings",
		"To run deployed functions, it must read them and their layers (`lambda:GetLayerVersion`) and write logs. " +
			"It then also needs `postern:EnsureFunctionSession`, `postern:EnsureClient`, " +
			"`postern:ExplainConnection` and `postern:Wait`.",
	},
	{"function list, issuer list, api balancer list", "GetSettings", ""},
	{
		"function set, function remove, issuer set, issuer remove, api balancer set, api balancer remove",
		"GetSettings UpdateSettings", "",
	},
	{"admin settings, dns clock", "GetSettings", "A change needs `postern:UpdateSettings`."},
	{"dns advance", "AdvanceDns", ""},
	{"dns explain", "ExplainName", ""},
	{"dns trace", "GetSettings ListDnsChanges FollowDnsChanges", ""},
	{"fault", "ListDnsFaults SetDnsFault ClearDnsFaults Status RecoverTargets", "These actions also cover outages."},
	{
		"chaos sweep",
		"GetSettings EnsureClient Wait ExplainConnection SetDnsFault ListDnsFaults ClearDnsFaults ReadRequests ListFlows",
		"",
	},
	{"admin peers list, admin peers check", "ListPeers", ""},
	{"admin peers add", "AddPeer", ""},
	{"admin peers remove", "RemovePeer", ""},
	{"admin places", "Status RemovePlace", ""},
	{"admin transfer-leader", "TransferLeader", ""},
	{"admin snapshot save, admin snapshot rotate", "SaveSnapshot", ""},
	{"admin audit", "ListAuditEvents", ""},
	{"admin account list", "ListAccounts", ""},
	{"admin account create", "CreateAccount", ""},
	{"admin certificates, admin rotate-ca", "ListCertificates", ""},
	{"admin revoke", "RevokeCertificate", ""},
	{"dev, cluster up", "LoadExisting", "Only `--existing` needs the action, which a cluster with authentication refuses."},
}

// manualKeys lists the condition keys, separated by spaces. A key that ends in a slash is followed by a tag's key.
var manualKeys = []struct{ keys, presentIn string }{
	{
		"aws:ResourceAccount aws:RequestedRegion aws:SecureTransport aws:UserAgent aws:CurrentTime aws:EpochTime",
		"every request",
	},
	{"aws:SourceIp", "requests that do not pass a VPC endpoint"},
	{"aws:SourceVpc aws:SourceVpce aws:SourceVpcArn aws:VpcSourceIp", "requests through a VPC endpoint"},
	{"aws:Referer", "requests to an API that have this header"},
	{"execute-api:viaDomainArn", "requests to an API through a private domain name"},
	{"aws:SourceArn aws:SourceAccount", "requests that a service makes for a resource, such as an API"},
	{"aws:PrincipalServiceName", "a service's requests to assume a role"},
	{"lambda:SourceFunctionArn", "requests with a function's credentials"},
	{
		"aws:PrincipalArn aws:PrincipalAccount aws:PrincipalType aws:PrincipalTag/ aws:userid aws:username " +
			"aws:SourceIdentity",
		"signed requests",
	},
	{"aws:PrincipalIsAWSService aws:ViaAWSService", "requests that a user or role signs, with the value `false`"},
	{"aws:TokenIssueTime aws:MultiFactorAuthPresent aws:MultiFactorAuthAge", "requests with temporary credentials"},
	{
		"aws:PrincipalOrgID aws:PrincipalOrgPaths aws:ResourceOrgID aws:ResourceOrgPaths",
		"requests whose caller or resource is in an [organization](identity.md#organizations)",
	},
	{"aws:RequestTag/ aws:TagKeys", "requests that set tags, except in Route 53"},
	{"aws:ResourceTag/", "management requests for a tagged resource, except in Route 53, S3 and ECR"},
	{"sts:ExternalId sts:RoleSessionName sts:SourceIdentity sts:TransitiveTagKeys", "requests to assume a role"},
	{"iam:PolicyARN iam:PermissionsBoundary iam:ResourceTag/", "IAM requests"},
	{"iam:PassedToService", "requests that [pass a role](#passing-a-role)"},
	{
		"apigateway:Request/EndpointType apigateway:Request/ApiName apigateway:Request/StageName " +
			"apigateway:Request/RouteAuthorizationType apigateway:Request/ApiKeyRequired " +
			"apigateway:Request/DisableExecuteApiEndpoint apigateway:Request/AuthorizerType " +
			"apigateway:Request/AuthorizerUri apigateway:Resource/EndpointType apigateway:Resource/AuthorizerType " +
			"apigateway:Resource/AuthorizerUri",
		"API Gateway requests; an OpenAPI import has one value for each method or authorizer",
	},
	{
		"apigateway:Request/RoutingMode apigateway:Request/Priority apigateway:Request/ConditionBasePaths " +
			"apigateway:Resource/RoutingMode apigateway:Resource/Priority apigateway:Resource/ConditionBasePaths",
		"requests about domain names and routing rules",
	},
	{
		"s3:ResourceAccount s3:authType s3:signatureversion s3:TlsVersion s3:VersionId s3:prefix s3:delimiter " +
			"s3:max-keys s3:x-amz-acl",
		"S3 requests, which also have the keys for their tags, and for their other `x-amz-` and `If-` headers",
	},
	{"dynamodb:EnclosingOperation", "DynamoDB transactions"},
	{"ec2:Region ec2:ResourceTag/", "EC2 requests"},
	{"ec2:CreateAction elasticloadbalancing:CreateAction", "requests that tag a resource while creating it"},
	{
		"elasticloadbalancing:Scheme elasticloadbalancing:Subnet elasticloadbalancing:SecurityGroup " +
			"elasticloadbalancing:ListenerProtocol elasticloadbalancing:SecurityPolicy " +
			"elasticloadbalancing:ResourceTag/",
		"requests about load balancers and listeners; a creation includes the default scheme or security policy",
	},
	{
		"acm:DomainNames cloudformation:RoleArn cloudformation:ChangeSetName cloudwatch:AlarmActions " +
			"cloudwatch:namespace ec2:VpceServiceName lambda:FunctionUrlAuthType lambda:InvokedViaFunctionUrl " +
			"ram:RequestedAllowsExternalPrincipals ssm:Recursive ssm:Overwrite",
		"requests that contain the corresponding value",
	},
}
