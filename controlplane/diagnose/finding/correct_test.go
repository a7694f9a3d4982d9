package finding_test

import (
	"slices"
	"strings"
)

// correctProjects lists correct projects that could be mistaken for broken ones.
var correctProjects = map[string]edit{
	"the integration sets the header that a rule requires": slices.Concat(
		withListenerRule(secretHeader+"}, {Field: path-pattern, Values: [/api/orders/*]", serverTarget),
		edit{"RequestParameters: {integration.", `RequestParameters: {integration.request.header.X-Secret: "'s3cret'", integration.`}),
	"the standby record leads out of the project": withStandby("203.0.113.7"),
	"two VPCs use the domain name": slices.Concat(withSecondVPC, withDomain("[!Ref Endpoint, !Ref Endpoint2]", accessAssociation,
		strings.NewReplacer("Access:", "Access2:", "!Ref Endpoint", "!Ref Endpoint2").Replace(accessAssociation))),
	"a rule in front redirects old paths": withRuleInFront(somePaths,
		"redirect, RedirectConfig: {Path: /orders/1, StatusCode: HTTP_301}"),
	"the endpoint admits only the function's group": {"CidrIp: 10.1.0.0/16", "SourceSecurityGroupId: !Ref ClientGroup"},
	"private DNS is off, and the API has an alias name": {"PrivateDnsEnabled: true", "PrivateDnsEnabled: false",
		"{Types: [PRIVATE]}", "{Types: [PRIVATE], VpcEndpointIds: [!Ref Endpoint]}"},
	"only a peered VPC may call":         withPeer("There", "Back"),
	"only the private domain name works": slices.Concat(withDomain("!Ref Endpoint", accessAssociation), withoutDefaultName),
	"an authorizer guards the only domain name": slices.Concat(withAuthorizer("${Backend.Arn}"), withoutDefaultName,
		withDomain("!Ref Endpoint", accessAssociation)),
	"the role may call only some paths": slices.Concat(signed, greedy, onlyOwnAccount, withRolePolicy("Allow", "GET/orders/*")),
	"the policy only denies, and the role allows": slices.Concat(signed, edit{
		"- Effect: Allow", "- Effect: Deny",
		"{StringEquals: {aws:SourceVpce", "{StringNotEquals: {aws:SourceVpce",
		"AWSLambdaVPCAccessExecutionRole]", "AWSLambdaVPCAccessExecutionRole, arn:aws:iam::aws:policy/AmazonAPIGatewayInvokeFullAccess]",
	}),
	"a Lambda authorizer guards the method":  withAuthorizer("${Backend.Arn}"),
	"the endpoint requires a signer":         withEndpointPolicy(`{AWS: !Ref "AWS::AccountId"}`, `"*"`),
	"no program runs at the instance":        withBalancer("http://orders.internal/", serverTarget, serverPort),
	"a pattern matches a function's success": withResponses(customFunction, "[{StatusCode: '200', SelectionPattern: '.*'}]"),
	"the role may not list the bucket": slices.Concat(withKeyFrom("GET", "method.request.path.proxy"), greedy,
		edit{"AuthorizationType: NONE", "AuthorizationType: NONE\n      RequestParameters: {method.request.path.proxy: true}"}),
	"the request's ID is the key in a bucket": withKeyFrom("DELETE", "context.requestId"),
	"a query parameter is the key in a bucket": slices.Concat(withKeyFrom("GET", "method.request.querystring.key"),
		edit{"AuthorizationType: NONE", "AuthorizationType: NONE\n      RequestParameters: {method.request.querystring.key: false}"}),
	"only a rule's paths have targets":         withListenerRule("path-pattern, Values: [/api/orders/*]", serverTarget),
	"a rule in front forwards to the endpoint": withRuleInFront(somePaths, toEndpoint),
	"a rule in front forbids some paths":       withRuleInFront(somePaths, withForbidden),
	"a rule in front rewrites every path":      slices.Concat(withRuleInFront(allPaths, toEndpoint), withRewrite("^/(.*)$", "/v2/$1")),
	"a regular expression in front is for another host": withRuleInFront(
		"host-header, Values: [other.example.com]}, {Field: path-pattern, RegexValues: ['^/a']", toEmptyGroup),
	"a rule in front is for another host": withRuleInFront("host-header, Values: [other.example.com]", toEmptyGroup),
	"another load balancer has a regular expression": slices.Concat(withListenerRule("path-pattern, Values: [/api/orders/*]", serverTarget),
		withResources(
			"Other: {Type: AWS::ElasticLoadBalancingV2::LoadBalancer, Properties: {Scheme: internal, Subnets: [!Ref SubnetA, !Ref SubnetB]}}",
			"OtherListener: {Type: AWS::ElasticLoadBalancingV2::Listener, Properties: {LoadBalancerArn: !Ref Other, Protocol: HTTP, Port: 80, "+
				"DefaultActions: [{Type: fixed-response, FixedResponseConfig: {StatusCode: '404'}}]}}",
			"OtherRule: {Type: AWS::ElasticLoadBalancingV2::ListenerRule, Properties: {ListenerArn: !Ref OtherListener, Priority: 1, "+
				"Conditions: [{Field: path-pattern, RegexValues: ['^/a']}], Actions: [{Type: fixed-response, FixedResponseConfig: {StatusCode: '200'}}]}}")),
	"both templates yield JSON":    slices.Concat(withTemplate("application/json", "{}"), edit{"'{}'}", `'{}', text/xml: '{"id": 1}'}`}),
	"the only template is for XML": withTemplate("text/xml", `{"id": 1}`),
	"a template replaces the status of an error": withResponses(customFunction,
		"[{StatusCode: '500', ResponseTemplates: {application/json: '#set($context.responseOverride.status = 200)'}}]"),
	"a mock responds with 410": {
		proxyType, "Type: MOCK",
		"Uri: " + backendURI, `RequestTemplates: {application/json: '{"statusCode": 410}'}
        IntegrationResponses: [{StatusCode: "410"}]
      MethodResponses: [{StatusCode: "410"}]`,
	},

	"two entries of a network ACL cover the subnet": withHalfACL("10.1.1.0/25", "10.1.1.128/25"),
	"the policy shuts SAM's spare stage":            withSpareStage,
	"the preflight is open":                         slices.Concat(withAuthorizer("${Backend.Arn}"), withCORS("AuthorizationType: NONE")),
	"the URI has the mapped parameter":              withMappedPath("https://example.com/{proxy}"),
	"the function's URL has the alias name":         slices.Concat(withAliasOnly, withURL(aliasHost+"/prod/orders")),
	"the function's URL has the domain name":        slices.Concat(withWorkingDomain, withURL("https://orders.example.com/orders")),
	"the function's URL has a placeholder":          withURL(defaultHost + "/prod/ord%s"),
	"the function appends the stage to its URL":     withURL(defaultHost),

	"a rule in front rewrites the host": withHostRewrite(""),
	"a rule in front rewrites the host and adds the stage": withHostRewrite(
		", {Type: url-rewrite, UrlRewriteConfig: {Rewrites: [{Regex: '^/(.*)$', Replace: '/prod/$1'}]}}"),

	"skipped resources only watch or share the network": slices.Concat(withBystanders, withOrigin("pages.example.com")),
	"made-up values concern other calls and ports":      withUnrelatedPlaceholders,

	"the project is unchanged":    nil,
	"the VPC has no client":       withoutClient,
	"the VPC has a VPN gateway":   withVPN,
	"the usage plan has a key":    withEnabledKey,
	"the API has a second method": withPreflight,
	"the API has a domain name":   withWorkingDomain,
	"an inner API is open":        withInnerAPI("NONE"),
	"the backend is a public API": slices.Concat(withPublicBackend("us-west-2.amazonaws.com/prod"),
		edit{"IntegrationHttpMethod: POST", "IntegrationHttpMethod: GET"}),
	"the policy admits both subnets": {onlyOwnEndpoint, "{IpAddress: {aws:VpcSourceIp: [10.1.1.0/24, 10.1.2.0/24]}}"},
}
