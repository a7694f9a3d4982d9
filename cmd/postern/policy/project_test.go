package policy

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// place is what a policy is attached to.
type place int

const (
	ofAPI place = iota
	ofDomain
	ofVPCEndpoint
	ofUser
	places
)

var verbs = []string{"GET", "POST"}

type object = map[string]any

func encode(v any) string { return string(must(json.Marshal(v))) }

// guards lists what a method can require. The value "absent" means that the method does not exist.
var guards = []string{"", "AWS_IAM", "key", "authorizer", "absent"}

// project holds everything that decides the calls of a site.
type project struct {
	statements   [places][]object
	endpointType string
	isDisabled   bool
	// guards holds an element of guards for each of verbs.
	guards [2]string
	// effect names the authorizer's function.
	effect                                string
	isUncached, lacksKey, isDisassociated bool
	spelling
}

// spelling holds the choices that do not change the meaning of a project's files.
type spelling struct {
	comment, authorizerName, parameterName string
	spellsOutDefaults, isReversed          bool
	// includesMethods is true if the methods are in another file.
	includesMethods bool
}

func openProject() project {
	p := project{endpointType: "PRIVATE", effect: "Allow"}
	for at := range p.statements {
		p.statements[at] = []object{{"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "*"}}
	}
	delete(p.statements[ofUser][0], "Principal")
	return p
}

func ordered[T any](p project, list []T) []T {
	list = slices.Clone(list)
	if p.isReversed {
		slices.Reverse(list)
	}
	return list
}

func (p project) policy(at place) string {
	return encode(object{"Version": "2012-10-17", "Statement": ordered(p, p.statements[at])})
}

func (p project) endpoints(s *site) []string {
	switch {
	case p.endpointType != "PRIVATE":
		return nil
	case p.isDisassociated:
		return []string{s.spareEndpoint}
	}
	return ordered(p, []string{s.endpoint, s.spareEndpoint})
}

func (p project) path() string { return "/pets/{" + cmp.Or(p.parameterName, "id") + "}" }

func (p project) authorizer() string { return cmp.Or(p.authorizerName, "authorizer") }

// withTTL adds the lifetime of the authorizer's results to its settings, unless the file leaves that to the default.
func (p project) withTTL(key string, settings object) object {
	switch {
	case p.isUncached:
		settings[key] = 0
	case p.spellsOutDefaults:
		settings[key] = 300
	}
	return settings
}

// definition returns the project's API in OpenAPI.
func (p project) definition(endpoints []string) object {
	methods := object{}
	for i, guard := range p.guards {
		method := object{
			"description": p.comment,
			"responses":   object{"200": object{"description": "OK"}},
			"x-amazon-apigateway-integration": object{
				"type":             "mock",
				"requestTemplates": object{"application/json": `{"statusCode": 200}`},
				"responses":        object{"default": object{"statusCode": "200"}},
			},
		}
		switch {
		case guard == "absent":
			continue
		case guard == "authorizer":
			method["security"] = []object{{p.authorizer(): []string{}}}
		case guard != "":
			method["security"] = []object{{guard: []string{}}}
		case p.spellsOutDefaults:
			method["x-amazon-apigateway-auth"] = object{"type": "NONE"}
		}
		methods[strings.ToLower(verbs[i])] = method
	}
	configuration := object{"disableExecuteApiEndpoint": p.isDisabled}
	if endpoints != nil {
		configuration["vpcEndpointIds"] = endpoints
	}
	function := "arn:aws:lambda:" + region + ":" + account + ":function:" + p.effect
	root := object{
		"openapi": "3.0.1",
		"info":    object{"title": "shop", "version": "1"},
		"servers": []object{{"url": "/", "x-amazon-apigateway-endpoint-configuration": configuration}},
		"paths":   object{p.path(): methods},
		"components": object{"securitySchemes": object{
			"AWS_IAM": object{"type": "apiKey", "name": "Authorization", "in": "header", "x-amazon-apigateway-authtype": "awsSigv4"},
			"key":     object{"type": "apiKey", "name": "x-api-key", "in": "header"},
			p.authorizer(): object{
				"type": "apiKey", "name": "X-Token", "in": "header", "x-amazon-apigateway-authtype": "custom",
				"x-amazon-apigateway-authorizer": p.withTTL("authorizerResultTtlInSeconds", object{
					"type":          "token",
					"authorizerUri": "arn:aws:apigateway:" + region + ":lambda:path/2015-03-31/functions/" + function + "/invocations",
				}),
			},
		}},
		"x-amazon-apigateway-policy": json.RawMessage(p.policy(ofAPI)),
	}
	if p.spellsOutDefaults {
		root["x-amazon-apigateway-api-key-source"] = "HEADER"
	}
	return root
}

func (p project) openAPI(s *site) string {
	root := p.definition(p.endpoints(s))
	if p.includesMethods {
		root["paths"] = object{p.path(): object{"$ref": "pets.json"}}
	}
	return encode(root)
}

// event returns the HTTP event of a method in a serverless.yml.
func (p project) event(verb, guard string) any {
	event := object{"method": verb, "path": p.path()}
	switch {
	case guard == "AWS_IAM":
		event["authorizer"] = "aws_iam"
	case guard == "authorizer":
		authorizer := p.withTTL("resultTtlInSeconds", object{"name": p.authorizer(), "identitySource": "method.request.header.X-Token"})
		if p.spellsOutDefaults {
			authorizer["type"] = "token"
			authorizer["managedExternally"] = false
		}
		event["authorizer"] = authorizer
	case guard == "key" || p.spellsOutDefaults:
		event["private"] = guard == "key"
	default:
		return verb + " " + p.path()
	}
	return event
}

func (p project) serverless(s *site) string {
	var events []object
	for i, guard := range p.guards {
		if guard != "absent" {
			events = append(events, object{"http": p.event(verbs[i], guard)})
		}
	}
	gateway := object{"resourcePolicy": ordered(p, p.statements[ofAPI]), "disableDefaultEndpoint": p.isDisabled}
	if !p.lacksKey {
		gateway["apiKeys"] = []object{{"name": "partner", "value": apiKey, "description": p.comment}}
	}
	provider := object{"apiGateway": gateway, "memorySize": 128 + len(p.comment)}
	if p.endpointType == "PRIVATE" {
		provider["endpointType"] = "private"
		provider["vpcEndpointIds"] = p.endpoints(s)
	}
	root := object{"service": "shop", "provider": provider, "functions": object{
		"pets":         object{"handler": "pets." + p.comment, "environment": object{"NOTE": p.comment}, "events": ordered(p, events)},
		p.authorizer(): object{"handler": "check." + p.effect, "description": p.comment},
	}}
	if p.includesMethods {
		root["functions"] = "${file(functions.yml)}"
	}
	return encode(root)
}
