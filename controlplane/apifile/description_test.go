package apifile

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

const statement = `{Effect: Allow, Principal: "*", Action: "*", Resource: "*"}`

func attachmentOf(t *testing.T, text string) Attachment {
	t.Helper()
	found, err := Find([]byte(text))
	if err == nil {
		_, err = policy.Parse(found.JSON)
	}
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return found.Attachment
}

func TestCompare(t *testing.T) {
	service := func(provider, event, rest string) string {
		return fmt.Sprintf("service: a\nprovider: {%s apiGateway: {resourcePolicy: [%s]}}\nfunctions: {f: {events: [{http: {method: get, path: a, %s}}]}}\n%s",
			provider, statement, event, rest)
	}
	definition := func(operation, rest string) string {
		return fmt.Sprintf("openapi: 3.0.1\npaths: {/a: {get: {%s}}}\nx-amazon-apigateway-policy: {Statement: %s}\n%s", operation, statement, rest)
	}
	guarded := func(uri string) string {
		return definition("security: [{a: []}]", "components: {securitySchemes: {a: {type: apiKey, name: A, x-amazon-apigateway-authtype: custom, "+
			"x-amazon-apigateway-authorizer: {type: token, authorizerUri: "+uri+"}}}}")
	}
	pool := func(scopes string) string {
		return "authorizer: {name: a, arn: 'arn:aws:cognito-idp:b', scopes: [" + scopes + "]}"
	}
	const (
		iam       = "x-amazon-apigateway-auth: {type: AWS_IAM}"
		endpoints = "x-amazon-apigateway-endpoint-configuration: {vpcEndpointIds: [a]}"
		variable  = `authorizer: {name: "${self:custom.${opt:stage}}"}`
		own       = `authorizer: "${self:custom.a}"`
		method    = "resources: {Resources: {A: {Type: AWS::ApiGateway::Method}}}"
		plan      = `usagePlan: {quota: "${self:custom.quota}"},`
		private   = "{id: a, endpointConfiguration: {types: [PRIVATE]}, disableExecuteApiEndpoint: true, policy: {Statement: " + statement + "}}"
	)
	const twins = "{a: {handler: bootstrap, package: {artifact: a}}, b: {handler: bootstrap, package: {artifact: b}}, f:"
	const typeOfStage = `stage: dev, endpointType: "${self:custom.${self:provider.stage}}",`
	const regionOfStage = `region: "${self:custom.${opt:stage, self:custom.stage}.region}",`
	const mapping = "resources: {Resources: {A: {Type: AWS::ApiGateway::BasePathMapping, Properties: {Stage: '${sls:stage}'}}}}"
	keyedByStage := service("", `private: "${param:a}"`, "params: {dev: {a: b}}")
	keyedByStage = strings.Replace(keyedByStage, "events: [", "events: [{http: ANY b}, ", 1)
	associated := strings.Replace(private, "[PRIVATE]", "[PRIVATE], vpcEndpointIds: [vpce-1]", 1)
	hiddenGuard := strings.Replace(definition("security: [{a: []}]", ""), "/a:", "'/{id}':", 1)
	const guardExtension = "resources: {extensions: {ApiGatewayMethodIdVarGet: {}}}"
	overriddenGuard := strings.Replace(service("", "", guardExtension), "path: a", "path: '{id}'", 1)
	guardAndMore := strings.Replace(overriddenGuard, "Get: {}", "Get: {}, ApiGatewayRestApi: {}", 1)
	endpointOf := func(name string) string {
		return "resources: {Resources: {A: {Type: AWS::EC2::VPCEndpoint, Properties: {ServiceName: " + name + "}}}}"
	}
	const secondEvent = "}}, {http: {method: put, path: a, "
	for name, c := range map[string]struct {
		old, changed, access, doubt, unexamined string
		// hasReference is true if the comparison lists a reference as not examined.
		hasReference bool
	}{
		"the default type": {old: service("", "", ""), changed: service("endpointType: edge,", "", "")},
		"another public type": {
			old: service("", "", ""), changed: service("endpointType: regional,", "", ""), access: "from EDGE to REGIONAL",
		},
		"types in two formats":    {old: private, changed: service("", "", ""), access: "gained by callers on the internet"},
		"a setting in one format": {old: private, changed: definition("", "")},
		"methods in two formats":  {old: definition(iam, ""), changed: service("", "", ""), access: "gained by anyone"},
		"equal in two formats":    {old: definition(iam, ""), changed: service("", "authorizer: {type: aws_iam}", "")},
		"an authorizer's cache": {
			old: service("", "authorizer: a", ""), changed: service("", "authorizer: {name: a, resultTtlInSeconds: 0}", ""),
			access: "no longer cached",
		},
		"a longer cache": {
			old:     service("", "authorizer: a", ""),
			changed: service("", "authorizer: {name: a, resultTtlInSeconds: 900}", ""),
		},
		"an authorizer's function": {
			old:     service("", "authorizer: {name: a, arn: b}", ""),
			changed: service("", "authorizer: {name: a, arn: c}", ""),
			access:  "has changed",
		},
		"an authorizer's scopes": {
			old:     service("", pool("b, c"), ""),
			changed: service("", pool("c"), ""),
			access:  "lost by callers with a token for the authorizer a and only the scope b",
		},
		"reordered scopes":      {old: service("", pool("b, c"), ""), changed: service("", pool("c, b"), "")},
		"a key without methods": {old: service("apiKeys: [a],", "", ""), changed: service("", "", "")},
		"a key beside other methods": {
			old:     service("apiKeys: [a],", "", method),
			changed: service("", "", method),
			access:  "lost by callers with the API key a",
		},
		"a quota under custom": {
			old:     service(plan, "", "custom: {quota: {limit: 9}}"),
			changed: service(plan, "", "custom: {quota: {limit: 0}}"),
			doubt:   "differ in custom",
		},
		"a key in a plan": {
			old:     service("apiKeys: [{free: [a, b]}],", "private: true", ""),
			changed: service("apiKeys: [{free: [a]}],", "private: true", ""),
			access:  "lost by callers with the API key b in the plan free, as generated at position 2 [GET /a]",
		},
		"a word for true": {old: service("", "private: yes", ""), changed: service("", "private: false", ""), access: "without an API key"},
		"two definitions of an authorizer": {
			old:     service("", "authorizer: a"+secondEvent+"authorizer: a", ""),
			changed: service("", "authorizer: {name: a, resultTtlInSeconds: 0}"+secondEvent+"authorizer: a", ""),
			doubt:   "conflicting definitions of the authorizer a",
		},
		"two ARNs with one name": {
			old:     service("", "authorizer: 'arn:b-a'"+secondEvent+"authorizer: 'arn:c-a'", ""),
			changed: service("", "authorizer: 'arn:b-a'"+secondEvent+"authorizer: {arn: 'arn:c-a', name: c}", ""),
			doubt:   "conflicting definitions of the authorizer a",
		},
		"two authorizers with one handler": {
			old:     strings.Replace(service("", "authorizer: a", ""), "{f:", twins, 1),
			changed: strings.Replace(service("", "authorizer: b", ""), "{f:", twins, 1),
			access:  "gained by callers whom the authorizer b admits",
		},
		"an overridden authorizer": {
			old:     service("", "authorizer: f", ""),
			changed: service("", "authorizer: f", "resources: {extensions: {FLambdaFunction: {Properties: {Handler: a}}}}"),
			doubt:   "The function of the authorizer f has other code",
		},
		"an authorizer's log level": {
			old:     service("", "authorizer: f", ""),
			changed: strings.Replace(service("", "authorizer: f", ""), "{f: {", "{f: {environment: {LOG_LEVEL: debug}, ", 1),
			doubt:   "The function of the authorizer f has other code",
		},
		"an authorizer's layer and header": {
			old:     service("", "authorizer: f", ""),
			changed: strings.Replace(service("", "authorizer: {name: f, identitySource: a}", ""), "{f: {", "{f: {layers: [a], ", 1),
			access:  "has changed",
			doubt:   "The function of the authorizer f has other code",
		},
		"an undefined scheme": {old: definition("security: [{a: []}]", ""), changed: definition("", ""), doubt: "the security of GET /a"},
		"a placeholder for a type": {
			old:     definition("x-amazon-apigateway-auth: a", ""),
			changed: definition("x-amazon-apigateway-auth: b", ""),
			doubt:   "the security of",
		},
		"authorizers in two formats": {old: guarded("a"), changed: service("", "authorizer: a", ""), doubt: "different formats"},
		"endpoints in two formats": {
			old:     associated,
			changed: service("endpointType: private,", "", ""),
			access:  "lost by callers of the host name",
		},
		"swapped branches": {
			old: guarded("a, providerARNs: !If [a, b, c]"), changed: guarded("a, providerARNs: !If [a, c, b]"), doubt: "providerARNs",
		},
		"a set of addresses": {
			old:     service("", "", ""),
			changed: service("", "", "resources: {Resources: {A: {Type: AWS::WAFv2::IPSet}}}"),
			doubt:   "under resources",
		},
		"a secret fallback": {
			old:     service("", "", ""),
			changed: service(`apiKeys: ["${env:K, 'secret'}"],`, "", ""),
			doubt:   "on ${env:K}, which",
		},
		"another plugin": {old: service("", "", "plugins: [a]"), changed: service("", "", "plugins: '${file(b)}'"), unexamined: "plugins"},
		"a plugin's setting of a function": {
			old: service("", "", ""), changed: strings.Replace(service("", "", ""), "{f: {", "{f: {alarms: [a], ", 1),
			unexamined: "functions.f.alarms",
		},
		"a function's URL": {
			old: service("", "", ""), changed: strings.Replace(service("", "", ""), "{f: {", "{f: {url: true, ", 1),
			doubt: "functions.f.url",
		},
		"a function's condition": {
			old: service("", "", ""), changed: strings.Replace(service("", "", ""), "{f: {", "{f: {condition: a, ", 1),
			doubt: "f.condition",
		},
		"a plugin's methods": {
			old:     service("", "", "plugins: [serverless-apigateway-service-proxy]"),
			changed: service("", "", "plugins: [serverless-apigateway-service-proxy]\ncustom: {apiGatewayServiceProxies: [a]}"),
			doubt:   "custom.apiGatewayServiceProxies",
		},
		"reordered keys": {
			old:     service("apiKeys: [a, b],", "private: true", ""),
			changed: service("apiKeys: [b, a],", "private: true", ""),
			access:  "lost by callers with the API key a, as generated at position 1",
		},
		"reordered keys with values": {
			old:     service("apiKeys: [{value: a}, {value: b}],", "private: true", ""),
			changed: service("apiKeys: [{value: b}, {value: a}],", "private: true", ""),
		},
		"a key in another plan": {
			old:     service("apiKeys: [{paid: [{value: a}]}],", "private: true", ""),
			changed: service("apiKeys: [{free: [{value: a}]}],", "private: true", ""),
			access:  "in the plan paid",
		},
		"a moved event": {
			old:     service("", "later: a", ""),
			changed: strings.Replace(service("", "later: a", ""), "{f: {events: [", "{g: {events: [{schedule: a}, ", 1),
		},
		"included values": {old: service("", "", "custom: ${file(a)}"), changed: service("", "", "custom: ${file(a)}")},
		"a key for each stage": {
			old:     service(`apiKeys: ["${self:service}-${sls:stage}"],`, "private: true", ""),
			changed: service(`apiKeys: ["a-${sls:stage}"],`, "private: true", ""),
		},
		"a quota": {
			old:     service("", "", ""),
			changed: service("usagePlan: {quota: {limit: 0}},", "", ""),
			doubt:   "provider.usagePlan",
		},
		"an unknown setting": {
			old:     service("", "later: a", ""),
			changed: service("", "later: b", ""),
			doubt:   "events[get a].http.later",
		},
		"the same unknown setting": {old: service("", "later: a", ""), changed: service("runtime: b,", "later: a", "")},
		"an included unknown setting": {
			old:          service("", "", "later: ${file(a)}"),
			changed:      service("", "", "later: ${file(a)}"),
			hasReference: true,
		},
		"an unknown extension": {
			old:     definition("", ""),
			changed: definition("x-amazon-apigateway-later: a", ""),
			doubt:   "paths./a.get.x-amazon",
		},
		"another tool's extension": {old: definition("", ""), changed: definition("x-internal: true", "")},
		"the source of keys": {
			old:     private,
			changed: strings.Replace(private, "id: a", "apiKeySource: AUTHORIZER", 1),
			doubt:   "apiKeySource",
		},
		"included components": {
			old:     definition("", "components: {$ref: a.yml}"),
			changed: definition("", "components: {$ref: a.yml}"),
			doubt:   "components depends on a.yml",
		},
		"included schemas": {
			old:     definition("", "components: {schemas: {$ref: a.yml}}"),
			changed: definition("responses: {$ref: b.yml}", ""),
		},
		"references in a circle": {
			old:     service("", own, `custom: {a: ["${self:custom.a}"]}`),
			changed: service("", own, `custom: {a: "${self:custom.a}b"}`),
			doubt:   "serverless print",
		},
		"a preflight method":         {old: service("", "", ""), changed: service("", "cors: true", ""), access: "OPTIONS /a"},
		"an unchanged variable":      {old: service("", variable, "custom: {a: b}"), changed: service("", variable, "custom: {a: b}")},
		"a variable without a value": {old: service("", variable, ""), changed: service("", variable, ""), hasReference: true},
		"a variable with an outside value": {
			old: service("", variable, "custom: {a: '${ssm:a}'}"), changed: service("", variable, "custom: {a: '${ssm:a}'}"),
			hasReference: true,
		},
		"another handler of a chosen authorizer": {
			old:     service("", variable, "custom: {a: f}"),
			changed: strings.Replace(service("", variable, "custom: {a: f}"), "{f: {", "{f: {handler: b, ", 1),
			doubt:   "serverless print",
		},
		"another handler beside a chosen authorizer": {
			old:     service("", variable, "custom: {a: g}"),
			changed: strings.Replace(service("", variable, "custom: {a: g}"), "{f: {", "{f: {handler: b, ", 1),
		},
		"a variable in a further setting": {
			old:     service("", variable+", private: true", "custom: {a: false}"),
			changed: service("", variable+`, private: "${self:custom.${opt:stage}}"`, "custom: {a: false}"),
			doubt:   "serverless print",
		},
		"a variable in another format": {old: service("", variable, "custom: {a: b}"), changed: definition("", ""), doubt: "is not known"},
		"a variable in the new format": {old: definition("", ""), changed: service("", variable, "custom: {a: b}"), doubt: "is not known"},
		"an open method beside a variable": {
			old:     keyedByStage,
			changed: strings.Replace(keyedByStage, "events: [", "events: [{http: GET b}, ", 1),
			doubt:   "different methods",
		},
		"the region in a name": {
			old: service("", `authorizer: "a-${aws:region}"`, ""), changed: service("", `authorizer: "a-${aws:region}"`, ""),
		},
		"the stage of a mapping": {old: service("", "", mapping), changed: service("memorySize: 1,", "", mapping)},
		"the fallback of a stage": {
			old:     service(regionOfStage, "", "custom: {stage: a, a: {region: c}, b: {region: d}}"),
			changed: service(regionOfStage, "", "custom: {stage: b, a: {region: c}, b: {region: d}}"),
			doubt:   "custom.stage",
		},
		"included values of a stage": {
			old: service(regionOfStage, "", "custom: {a: '${file(a)}'}"), changed: service(regionOfStage, "", "custom: {a: '${file(a)}'}"),
			hasReference: true,
		},
		"an open method beside a written one": {
			old:     service("", "", method),
			changed: strings.Replace(service("", "", method), "events: [", "events: [{http: GET b}, ", 1),
			access:  "GET /b",
			doubt:   "different methods",
		},
		"a changed variable": {
			old: service("", variable, "custom: {a: b}"), changed: service("", variable, "custom: {a: c}"), doubt: "serverless print",
		},
		"an overridden API": {
			old:     service("", "", ""),
			changed: service("", "", "resources: {extensions: {ApiGatewayRestApi: {}}}"),
			doubt:   "under resources",
		},
		"an overridden type": {old: private, changed: service("endpointType: private,", "", "resources: [{extensions: {ApiGatewayRestApi: "+
			"{Properties: {EndpointConfiguration: {Types: [EDGE]}}}}}]"), access: "from PRIVATE to EDGE"},
		"a variable type": {
			old:     strings.Replace(private, "true", "false", 1),
			changed: service(`endpointType: "${opt:type}",`, "", ""),
			doubt:   "serverless print",
		},
		"a type for each stage": {
			old:     service(typeOfStage, "", "custom: {dev: private}"),
			changed: service(typeOfStage, "", "custom: {dev: regional}"),
			access:  "from PRIVATE to REGIONAL",
		},
		"a variable default host": {
			old:     private,
			changed: strings.Replace(service("endpointType: private,", "", ""), "{res", `{disableDefaultEndpoint: "${param:a}", res`, 1),
			doubt:   "serverless print",
		},
		"overridden endpoints": {
			old: associated,
			changed: service("", "", "resources: {extensions: {ApiGatewayRestApi: {Properties: "+
				"{DisableExecuteApiEndpoint: true, EndpointConfiguration: {Types: [PRIVATE], VpcEndpointIds: [vpce-1]}}}}}"),
		},
		"a disabled preflight method": {old: service("", "", ""), changed: service("", "cors: false", "")},
		"another header of a token": {
			old:     service("", "authorizer: a", ""),
			changed: service("", "authorizer: {name: a, identitySource: method.request.header.A}", ""),
			access:  "has changed",
		},
		"the default header of an uncached token": {
			old:     service("", "authorizer: {name: a, resultTtlInSeconds: 0}", ""),
			changed: service("", "authorizer: {name: a, resultTtlInSeconds: 0, identitySource: method.request.header.Authorization}", ""),
		},
		"the cache of another project's function": {
			old:     service("", "authorizer: {arn: 'arn:a'}", ""),
			changed: service("", "authorizer: {arn: 'arn:a', resultTtlInSeconds: 0}", ""),
			access:  "no longer cached",
		},
		"a variable in a name": {
			old: service("", `authorizer: "a-${env:B}"`, ""), changed: service("", `authorizer: "a-${env:B}"`, ""), hasReference: true,
		},
		"a variable in a variable": {
			old: service("", `authorizer: "${ssm:/${self:service}/a}"`, ""), changed: service("", `authorizer: "${ssm:/${self:service}/a}"`, ""),
			hasReference: true,
		},
		"transformed components": {
			old:     definition("", "components: {'Fn::Transform': a}"),
			changed: definition("", "components: {'Fn::Transform': a}"),
			doubt:   "depends on",
		},
		"an imported list of endpoints": {
			old:     service("vpcEndpointIds: !ImportValue a ,", "", ""),
			changed: service("vpcEndpointIds: !ImportValue b ,", "", ""),
			access:  "lost by callers of the host name",
		},
		"endpoints in a definition": {
			old:     private,
			changed: definition("", strings.Replace(endpoints, "[a]", "[vpce-1]", 1)),
			access:  "gained by callers of the host",
		},
		"endpoints only in the old format": {old: associated, changed: definition("", "")},
		"endpoints only in the new format": {old: definition("", ""), changed: associated},
		"an old variable type": {
			old:     service(`endpointType: "${opt:type}",`, "", ""),
			changed: strings.Replace(private, "true", "false", 1),
			doubt:   "serverless print",
		},
		"included functions beside no methods": {
			old:     strings.Replace(service("endpointType: private,", "", ""), "functions: {", `functions: {g: "${file(a)}", `, 1),
			changed: strings.Replace(private, "true", "false", 1),
		},
		"a disabled key": {
			old:     service("apiKeys: [{name: a}],", "private: true", ""),
			changed: service("apiKeys: [{name: a, enabled: false}],", "private: true", ""),
			access:  "lost by callers with the API key a",
		},
		"a key without a name": {
			old:     service("apiKeys: [{description: a}],", "private: true", ""),
			changed: service("", "private: true", ""),
			access:  "lost by callers with the API key that has no name",
		},
		"the default header of a cached request": {
			old:     service("", "authorizer: {name: a, type: request}", ""),
			changed: service("", "authorizer: {name: a, type: request, identitySource: method.request.header.Authorization}", ""),
		},
		"an authorizer of the command line": {
			old: service("", `authorizer: "${opt:a}"`, ""), changed: service("", `authorizer: "${opt:a}"`, ""), hasReference: true,
		},
		"a computed endpoint in two formats": {
			old:     strings.Replace(associated, "true", "false", 1),
			changed: service("endpointType: private, vpcEndpointIds: [!Ref a ],", "", ""),
		},
		"an API that becomes private":    {old: service("", "", ""), changed: service("endpointType: private,", "", ""), access: "lost by"},
		"a key that extends a known one": {old: service("", "", ""), changed: service("nameOfGuard: a,", "", ""), doubt: "nameOfGuard"},
		"a fragment of a service": {
			old:     "endpointType: a\napiGateway: {resourcePolicy: [" + statement + "]}",
			changed: "endpointType: a\napiGateway: {resourcePolicy: [" + statement + "], description: a}",
		},
		"a variable in a fragment": {
			old:          "endpointType: a\nresourcePolicy: [" + statement + "]\napiKeys: ${env:A}",
			changed:      "endpointType: a\nresourcePolicy: [" + statement + "]\napiKeys: ${env:A}",
			hasReference: true,
		},
		"authorizers beside no methods": {old: guarded("a"), changed: private},
		"an open method beside a hidden guard": {
			old:     hiddenGuard,
			changed: strings.Replace(hiddenGuard, "paths: {", "paths: {/b: {get: {}}, ", 1),
			doubt:   "different methods",
		},
		"a lost guard beside an open method": {
			old:     overriddenGuard,
			changed: strings.NewReplacer("events: [", "events: [{http: GET b}, ", guardExtension, "").Replace(overriddenGuard),
			doubt:   "different methods",
		},
		"a new guard beside an open method": {
			old:     strings.NewReplacer("events: [", "events: [{http: GET b}, ", guardExtension, "").Replace(overriddenGuard),
			changed: overriddenGuard,
			doubt:   "different methods",
		},
		"a guard before another resource": {
			old:     guardAndMore,
			changed: strings.Replace(guardAndMore, "events: [", "events: [{http: GET b}, ", 1),
			doubt:   "different methods",
		},
		"an old variable default host": {
			old:     strings.Replace(service("endpointType: private,", "", ""), "{res", `{disableDefaultEndpoint: "${param:a}", res`, 1),
			changed: private,
			doubt:   "serverless print",
		},
		"a key that is null": {old: service("", "private: true", ""), changed: service("", "private: null", ""), access: "gained"},
		"another function outside the service": {
			old:     service("", "authorizer: {name: a, arn: !GetAtt A.Arn }", ""),
			changed: service("", "authorizer: {name: a, arn: !GetAtt B.Arn }", ""),
			access:  "has changed",
		},
		"a template and its export": {old: definition("", ""), changed: definition("x-amazon-apigateway-integration: {uri: a}", "")},
		"an open method beside an overridden guard": {
			old:     overriddenGuard,
			changed: strings.Replace(overriddenGuard, "events: [", "events: [{http: GET b}, ", 1),
			doubt:   "different methods",
		},
		"a renamed parameter beside an overridden guard": {
			old: overriddenGuard, changed: strings.Replace(overriddenGuard, "{id}", "{name}", 1),
		},
		"a fallback in double quotes": {
			old:     service(`endpointType: '${opt:type, "PRIVATE"}',`, "", ""),
			changed: service(`endpointType: '${opt:type, "REGIONAL"}',`, "", ""),
			doubt:   "${opt:type}",
		},
		"another alias of an authorizer": {
			old:     service("", "authorizer: {name: a, arn: !Sub '${FLambdaFunction.Arn}:live' }", ""),
			changed: service("", "authorizer: {name: a, arn: !Sub '${FLambdaFunction.Arn}:test' }", ""),
			access:  "has changed",
		},
		"the ARN of an authorizer's function": {
			old: service("", "authorizer: f", ""), changed: service("", "authorizer: {name: f, arn: !GetAtt FLambdaFunction.Arn }", ""),
		},
		"an endpoint of another service": {old: service("", "", ""), changed: service("", "", endpointOf("com.amazonaws.a.s3"))},
		"an endpoint of APIs": {
			old: service("", "", ""), changed: service("", "", endpointOf("com.amazonaws.a.execute-api")), doubt: "under resources",
		},
		"an endpoint of any service": {old: service("", "", ""), changed: service("", "", endpointOf("!Ref a ")), doubt: "under resources"},
		"an included name": {
			old: service("", "", ""), changed: strings.Replace(service("", "", ""), "service: a", "service: ${file(a):name}", 1),
		},
		"other included resources": {
			old:     service("", "", "resources: ${file(a.yml)}"),
			changed: service("", "", "resources: ${file(b.yml)}"),
			doubt:   "serverless print",
		},
		"a list of functions": {
			old:     service("", "authorizer: aws_iam", ""),
			changed: strings.NewReplacer("{f:", "[{f:", "}}]}}", "}}]}}]").Replace(service("", "", "")),
			access:  "gained by anyone",
		},
		"an added table": {
			old: service("", "", ""), changed: service("", "", "resources: {Resources: {A: {Type: AWS::DynamoDB::Table}}}"),
		},
		"lost endpoints":         {old: definition("", endpoints), changed: definition("", ""), access: "lost", doubt: "no longer shows"},
		"added endpoints":        {old: definition("", ""), changed: definition("", endpoints), access: "gained", doubt: "--kind"},
		"a variable in the file": {old: service("", "authorizer: aws_iam", ""), changed: service("", own, "custom: {a: aws_iam}")},
		"another tag": {
			old:     service("", "authorizer: {authorizerId: !Ref a }", ""),
			changed: service("", "authorizer: {authorizerId: !ImportValue a }", ""),
			access:  "lost",
		},
		"the long form of a tag": {old: guarded("!Sub a "), changed: guarded("{'Fn::Sub': a}")},
		"a computed pool": {
			old: guarded("a, providerARNs: [!Ref a ]"), changed: guarded("a, providerARNs: [!Ref a ]") + "\ninfo: {}",
		},
		"a computed integration": {old: definition("", ""), changed: definition("x-amazon-apigateway-integration: {uri: {Ref: a}}", "")},
		"a computed authorizer":  {old: guarded("{Ref: a}"), changed: guarded("{Ref: b}"), access: "has changed"},
		"a conditional method": {
			old: definition("'Fn::If': [a, {"+iam+"}, b]", ""), changed: definition("'Fn::If': [a, {}, b]", ""), doubt: "get-export",
		},
	} {
		old, changed := attachmentOf(t, c.old), attachmentOf(t, c.changed)
		got := Compare(old, changed, false)
		if unexamined := strings.Join(got.Unexamined, " "); unexamined != c.unexamined {
			t.Errorf("%s: %q is not examined, want %q", name, unexamined, c.unexamined)
		}
		if c.hasReference && len(got.References) == 0 {
			t.Errorf("%s: no reference is listed", name)
		}
		var access []string
		for _, change := range got.Access {
			access = append(access, fmt.Sprint(change, change.Methods))
		}
		for _, pair := range [][2]string{{strings.Join(access, "\n"), c.access}, {strings.Join(got.Doubts, "\n"), c.doubt}} {
			if !strings.Contains(pair[0], pair[1]) || pair[1] == "" && pair[0] != "" {
				t.Errorf("%s: got %q, want %q", name, pair[0], pair[1])
			}
		}
	}
}

func TestAuthorizationsAreAssumedOnlyIfAllAreShown(t *testing.T) {
	const service = "service: a\nprovider: {resourcePolicy: [" + statement + "]}\nfunctions: {f: {events: [http: GET a]}}\n"
	const integration = "x-amazon-apigateway-integration: {uri: a}"
	const definition = "openapi: 3.0.1\npaths: {/a: {get: {" + integration + "}}}\n" +
		"x-amazon-apigateway-policy: {Statement: " + statement + "}\n"
	const secured = definition + "security: [a: []]\n"
	const scheme = secured + "components: {securitySchemes: {a: {type: apiKey, "
	open := attachmentOf(t, definition)
	for text, want := range map[string]int{
		strings.Replace(definition, integration, "x-amazon-apigateway-auth: {type: AWS_IAM}", 1): 1,
		"{id: a, endpointConfiguration: {}, policy: {Statement: " + statement + "}}":             0,

		service: 1,
		strings.Replace(service, "provider: {", "provider: {apiGateway: {restApiId: a}, ", 1):                               0,
		service + "resources: {Outputs: {A: {Value: !Ref ApiGatewayRestApi }}}":                                             0,
		service + "resources: {Outputs: {A: {Value: !Ref Table }}}":                                                         1,
		service + "resources: {Outputs: {A: {Value: !Sub '${ApiGatewayRestApi}' }}}":                                        0,
		service + "resources: {Outputs: '${file(a)}'}":                                                                      0,
		service + "resources: {Description: '${file(a)}'}":                                                                  1,
		service + "outputs: {a: !Ref ApiGatewayRestApi }":                                                                   0,
		strings.Replace(service, "GET a", "{path: a, authorizer: {type: '${param:a}'}}", 1) + "params: {dev: {a: aws_iam}}": 0,

		service + "plugins: [a]": 0,
		definition:               1,
		secured:                  0,
		strings.Replace(definition, "uri: a", "uri: [!Sub a ]", 1):    0,
		strings.Replace(definition, integration, "", 1):               0,
		scheme + "name: A, x-amazon-apigateway-authtype: custom}}}":   0,
		scheme + "name: A, x-amazon-apigateway-authtype: awsSigv4}}}": 1,
		scheme + "name: x-api-key}}}":                                 1,
	} {
		file := attachmentOf(t, text)
		if got := Compare(file, file, false); len(got.Authorizations) != want || len(got.Doubts) > 0 {
			t.Errorf("got %+v for\n%s", got, text)
		}
		asOld, asNew := Compare(file, open, false), Compare(open, file, false)
		assumed := slices.Concat(asOld.Authorizations, asNew.Authorizations)
		if want == 0 && len(assumed) > 0 {
			t.Errorf("beside an open API, got %v for\n%s", assumed, text)
		}
	}
}
