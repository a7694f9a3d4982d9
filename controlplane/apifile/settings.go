package apifile

import "github.com/posternhq/postern/internal/pattern"

// A setting is a row in the table of one kind of file. The first row that names a key applies to that key. If a key has no row,
// and its value differs between two files, the comparison cannot pass.
type setting struct {
	// names lists keys, separated by spaces. A final asterisk matches any text.
	names string
	role  role
	// members are the rows for the keys below this one. If the value is a list, they apply to each item.
	members []setting
	// usual is the value that an absent key stands for, if the role is mayDecide.
	usual string
}

// A role says whether a setting is compared. For a setting that is ignored, it gives the reason.
type role int

const (
	// mayDecide is the role of a setting whose effect is unknown, and of every key without a row.
	mayDecide role = iota
	// isCompared marks a setting that becomes a part of the description.
	isCompared
	// isPolicy marks the policy, which has a comparison of its own.
	isPolicy
	// describes marks a name or a text that no request depends on.
	describes
	// handlesContent marks a setting that checks, converts or records messages, in the same way for every caller.
	handlesContent
	// runsBackend marks a setting of the code or service that gets a call after the gateway has admitted it.
	runsBackend
	// controlsTool marks a setting that affects only how a project is built and deployed.
	controlsTool
	// belongsToPlugin marks a setting that is ignored. If it differs, the summary says that it was not examined.
	belongsToPlugin
	// isOnlyReferredTo marks a value that has an effect only if another setting refers to it. The value is examined together
	// with that setting.
	isOnlyReferredTo
)

var ipAddressType = setting{names: "ipAddressType", usual: "ipv4"}

var restAPISettings = []setting{
	{names: "policy", role: isPolicy},
	{names: "disableExecuteApiEndpoint", role: isCompared},
	{names: "endpointConfiguration", members: []setting{{names: "types vpcEndpointIds", role: isCompared}, ipAddressType}},
	// A change of apiKeySource makes the comparison inconclusive. The output of get-rest-api lists no methods, so it does not
	// show whether any method requires an API key.
	{names: "apiKeySource", usual: "HEADER"},
	{names: "endpointAccessMode", usual: "BASIC"},
	{names: "id name description version createdDate warnings tags rootResourceId apiStatus* ResponseMetadata", role: describes},
	{names: "binaryMediaTypes minimumCompressionSize", role: handlesContent},
}

const extension = "x-amazon-apigateway-"

// withExtensions appends two catch-all rows for the OpenAPI extensions that rows does not name. An unlisted x-amazon* extension
// may decide access, so it gets the role mayDecide. Any other x-* extension is ignored, because API Gateway ignores it too.
func withExtensions(rows ...setting) []setting {
	return append(rows, setting{names: "x-amazon*"}, setting{names: "x-*", role: describes})
}

var endpointSettings = setting{
	names:   extension + "endpoint-configuration",
	members: []setting{{names: "types vpcEndpointIds disableExecuteApiEndpoint", role: isCompared}, ipAddressType},
}

var schemeSettings = []setting{{names: "*", members: withExtensions(
	setting{names: "type name in " + extension + "authtype", role: isCompared},
	setting{names: extension + "authorizer", members: []setting{
		{names: "type authorizerUri authorizerCredentials authorizerResultTtlInSeconds providerARNs jwtConfiguration", role: isCompared},
		{names: "identitySource identityValidationExpression", role: isCompared},
	}},
	setting{names: "description scheme bearerFormat flow flows authorizationUrl tokenUrl scopes openIdConnectUrl", role: describes},
)}}

var operationSettings = withExtensions(
	setting{names: "security " + extension + "auth", role: isCompared},
	setting{names: "tags summary description externalDocs operationId deprecated schemes callbacks servers", role: describes},
	setting{names: "parameters requestBody responses consumes produces " + extension + "request-validator", role: handlesContent},
	setting{names: extension + "integration", role: runsBackend},
)

var definitionSettings = withExtensions(
	setting{names: policyExtension, role: isPolicy},
	setting{names: "security " + extension + "api-key-source", role: isCompared},
	endpointSettings,
	setting{names: extension + "endpoint-access-mode", usual: "BASIC"},
	setting{names: "securityDefinitions", members: schemeSettings},
	setting{names: "components", members: withExtensions(
		setting{names: "securitySchemes", members: schemeSettings},
		setting{names: "schemas responses parameters requestBodies headers", role: handlesContent},
		setting{names: "examples links callbacks", role: describes},
		setting{names: extension + "integrations", role: runsBackend},
	)},
	setting{names: "paths", members: withExtensions(setting{names: "/*", members: withExtensions(
		setting{names: "get put post delete options head patch " + extension + "any-method", members: operationSettings},
		setting{names: "summary description servers trace", role: describes},
		setting{names: "parameters", role: handlesContent},
	)})},
	// The server's URL is ignored, because by default an import ignores the base path in that URL.
	setting{names: "servers", members: withExtensions(endpointSettings, setting{names: "url description variables", role: describes})},
	setting{names: "openapi swagger info tags externalDocs host basePath schemes", role: describes},
	setting{names: extension + "documentation " + extension + "importexport-version", role: describes},
	setting{names: "definitions parameters responses consumes produces", role: handlesContent},
	setting{names: extension + "request-validator* " + extension + "gateway-responses", role: handlesContent},
	setting{names: extension + "binary-media-types " + extension + "minimum-compression-size", role: handlesContent},
)

var providerSettings = []setting{
	{names: "resourcePolicy", role: isPolicy},
	{names: "endpointType vpcEndpointIds apiKeys", role: isCompared},
	{names: "apiGateway", members: []setting{
		{names: "resourcePolicy", role: isPolicy},
		{names: "disableDefaultEndpoint apiKeySourceType apiKeys", role: isCompared},
		{names: "description shouldStartNameWithService", role: describes},
		{names: "binaryMediaTypes minimumCompressionSize request metrics", role: handlesContent},
		{names: "timeoutInMillis", role: runsBackend},
	}},
	{names: "stage", usual: "dev"},
	{names: "region", usual: "us-east-1"},
	{names: "name apiName tags stackTags", role: describes},
	{names: "logs logRetentionInDays logDataProtectionPolicy tracing", role: handlesContent},
	{names: "runtime* architecture memorySize timeout environment layers vpc iam* role* kmsKeyArn kinesis s3", role: runsBackend},
	{names: "deployment* profile cfnRole ecr versionFunctions pruneFunctionVersions lambdaHashingVersion eventBridge", role: controlsTool},
	{names: "stackPolicy notificationArns rollbackConfiguration disableRollback deletionProtection", role: controlsTool},
}

var eventSettings = setting{names: "events", members: []setting{
	{names: "http", members: []setting{
		{names: "method path private", role: isCompared},
		// Only the OPTIONS method that cors adds is compared. The allowed origins are ignored, because the gateway admits calls
		// from any origin.
		{names: "cors", members: []setting{{names: "*", role: handlesContent}}},
		{names: "authorizer", members: []setting{
			{names: "type name arn authorizerId scopes identitySource identityValidationExpression resultTtlInSeconds", role: isCompared},
			{names: "managedExternally", usual: "false"},
		}},
		{names: "operationId documentation summary description", role: describes},
		{names: "request response", role: handlesContent},
		{names: "integration async connectionType connectionId timeoutInMillis action iamRole", role: runsBackend},
	}},
	// These events bring no HTTP requests, unlike httpApi, websocket, alb and cloudFront.
	{names: "schedule s3 sns sqs stream kafka msk activemq rabbitmq iot* alexa* cloudwatch* cognitoUserPool eventBridge", role: runsBackend},
}}

var serverlessSettings = []setting{
	{names: "provider", members: providerSettings},
	{names: "functions", members: []setting{{names: "*", members: []setting{
		eventSettings,
		{names: "name description tags", role: describes},
		// These settings are ignored for a backend function. For an authorizer's function, serverlessReader.readCode selects
		// the settings to compare.
		{names: "handler image environment runtime* architecture memorySize timeout ephemeralStorageSize layers vpc", role: runsBackend},
		{names: "role iam* kmsKeyArn awsKmsKeyArn fileSystemConfig reservedConcurrency provisionedConcurrency snapStart", role: runsBackend},
		{names: "onError destinations maximumEventAge maximumRetryAttempts recursiveLoop durableConfig", role: runsBackend},
		{names: "logs disableLogs logRetentionInDays logDataProtectionPolicy tracing", role: handlesContent},
		{names: "package dependsOn versionFunction module", role: controlsTool},
		{names: "url condition"},
		{names: "*", role: belongsToPlugin},
	}}}},
	{names: "stepFunctions", members: []setting{
		{names: "stateMachines", members: []setting{{names: "*", members: []setting{eventSettings, {names: "*", role: runsBackend}}}}},
		{names: "*", role: runsBackend},
	}},
	{names: "resources", members: []setting{
		// This table ignores all CloudFormation resources, because serverlessReader.overrides separately selects the resources
		// that affect the API.
		{names: "Resources extensions", members: []setting{{names: "*", members: []setting{{names: "*", role: runsBackend}}}}},
		{names: "Outputs Description Metadata AWSTemplateFormatVersion", role: describes},
	}},
	{names: "custom params stages useDotenv x-*", role: isOnlyReferredTo},
	{names: "service", role: describes},
	{names: "plugins", role: belongsToPlugin},
	{names: "layers", role: runsBackend},
	{names: "org app frameworkVersion package build projectDir configValidationMode variablesResolutionMode", role: controlsTool},
	{names: "deprecationNotificationMode disabledDeprecations", role: controlsTool},
}

// gatewayPlugin matches the names of the plugins that add domain names or methods from their settings under custom.
var gatewayPlugin = pattern.Lazy(`domain|service-proxy`)

// gatewayPluginSettings holds extra rows for a project with a plugin that gatewayPlugin matches. These rows take precedence
// over serverlessSettings.
var gatewayPluginSettings = []setting{
	{names: "custom", members: []setting{{names: "customDomain* apiGatewayServiceProxies"}, {names: "*", role: isOnlyReferredTo}}},
}
