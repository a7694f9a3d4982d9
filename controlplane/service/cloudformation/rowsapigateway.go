package cloudformation

import (
	"fmt"
	"slices"
	"strings"
)

func operation(op, path string, value any) any {
	o := values{"Op": op, "Path": path}
	if value != nil {
		o["Value"] = value
	}
	return o
}

var escaped = strings.NewReplacer("~", "~0", "/", "~1")

// patch returns the operations that make one value of another at a path.
func patch(path string, before, now any) (out []any) {
	switch {
	case same(before, now):
		return nil
	case has("/policy /schema /properties", path):
		return []any{operation("replace", path, or(now, initial(path[1:], "")))}
	case has("/quota /throttle /canarySettings /accessLogSettings", path) && now == nil:
		return []any{operation("remove", path, nil)}
	case path == "/apiStages":
		return stagePatches(before, now)
	case path == "/methodSettings":
		return settingPatches(before, now)
	case path == "/endpointConfiguration":
		return endpointPatches(path, mapOf(before), mapOf(now))
	}
	name := path[strings.LastIndex(path, "/")+1:]
	switch or(now, before).(type) {
	case map[string]any:
		a, b := mapOf(before), mapOf(now)
		theirs := name == "variables" || strings.HasSuffix(name, "Templates") || strings.HasSuffix(name, "Parameters") || strings.HasSuffix(name, "Overrides") // the keys
		for _, key := range keysOf(a, b) {
			switch at := path + "/" + escaped.Replace(key); {
			case !theirs:
				out = append(out, patch(path+"/"+strings.ToLower(key[:1])+key[1:], a[key], b[key])...)
			case b[key] == nil:
				out = append(out, operation("remove", at, nil))
			case !same(a[key], b[key]):
				out = append(out, operation("replace", at, b[key]))
			}
		}
	case []any:
		change := func(op string, items []any) {
			for _, v := range items {
				if word, _ := text(v); path == "/binaryMediaTypes" {
					out = append(out, operation(op, path+"/"+escaped.Replace(word), nil))
				} else {
					out = append(out, operation(op, path, word))
				}
			}
		}
		change("remove", lacking(listOf(now), listOf(before)))
		change("add", lacking(listOf(before), listOf(now)))
	default:
		return []any{operation("replace", path, or(now, initial(name, before)))}
	}
	return out
}

// endpointPatches changes the type of an API between the removal and the addition of endpoints, which
// only a private one can have.
func endpointPatches(path string, before, now values) []any {
	was, is := listOf(before["VpcEndpointIds"]), listOf(now["VpcEndpointIds"])
	kept := lacking(lacking(is, was), was)
	out := patch(path+"/vpcEndpointIds", was, kept)
	kind := append(listOf(now["Types"]), "EDGE")[0]
	if !same(before["Types"], now["Types"]) {
		out = append(out, operation("replace", path+"/types/0", kind))
	}
	if kind != "PRIVATE" || now["IpAddressType"] != nil { // that type has only one
		out = append(out, patch(path+"/ipAddressType", before["IpAddressType"], now["IpAddressType"])...)
	}
	return append(out, patch(path+"/vpcEndpointIds", kept, is)...)
}

// stagePatches replaces the stages of a usage plan that differ, each with the limits of its methods.
func stagePatches(before, now any) (out []any) {
	name := func(stage any) string { return fmt.Sprintf("%v:%v", mapOf(stage)["ApiId"], mapOf(stage)["Stage"]) }
	for _, stage := range lacking(listOf(now), listOf(before)) {
		out = append(out, operation("remove", "/apiStages", name(stage)))
	}
	for _, stage := range lacking(listOf(before), listOf(now)) {
		out = append(out, operation("add", "/apiStages", name(stage)))
		if limits := mapOf(stage)["Throttle"]; limits != nil {
			out = append(out, operation("add", "/apiStages/"+name(stage)+"/throttle", limits))
		}
	}
	return out
}

func createAPI(s *step) {
	body := s.definition()
	if body == "" {
		s.make("CreateRestApi", nil)
		return
	}
	in := merged(values{"Body": body, "FailOnWarnings": s.values["FailOnWarnings"]}, s.values["Parameters"])
	if endpoint, ok := s.values["EndpointConfiguration"].(map[string]any); ok {
		in["EndpointConfigurationTypes"], in["VpcEndpointIds"] = joined(endpoint["Types"]), joined(endpoint["VpcEndpointIds"])
	}
	s.learn(s.run("apigateway.ImportRestApi", in))
	// The other properties win over what the definition says.
	s.old = only(s.values, "EndpointConfiguration", "Body", "BodyS3Location")
}

// definition returns the OpenAPI document of an API, "" if it has none.
func (s *step) definition() (text string) {
	if at, ok := s.values["BodyS3Location"].(map[string]any); ok {
		text, s.err = s.server.object(s.ctx, asText(at["Bucket"]), asText(at["Key"]))
	} else if s.values["Body"] != nil {
		text = asText(s.values["Body"])
	}
	return text
}

func updateAPI(s *step) {
	if s.old["Description"] != nil && s.values["Description"] == nil { // only that of an API can't be empty
		s.do("UpdateRestApi", values{"PatchOperations": operation("remove", "/description", nil)})
		s.old = merged(s.old, values{"Description": nil})
	}
	if changed := s.changed(); slices.Contains(changed, "Body") || slices.Contains(changed, "BodyS3Location") {
		if body := s.definition(); body != "" {
			s.redefined(s.do("PutRestApi", values{"Body": body, "Mode": or(s.values["Mode"], "overwrite")}))
		}
		s.old = merged(s.old, values{"Body": s.values["Body"], "BodyS3Location": s.values["BodyS3Location"]})
	}
	s.change("UpdateRestApi")
}

// redefined takes the properties of an API after a new definition, which may have set any: those of the
// template are to be set again. Of its lists, what only the definition has put there stays.
func (s *step) redefined(is answer) {
	ours := func(name string, before, now values, of answer) []any {
		all := listOf(of[plainName(name)])
		return lacking(lacking(slices.Concat(listOf(before[name]), listOf(now[name])), all), all)
	}
	before, now := mapOf(s.old["EndpointConfiguration"]), mapOf(s.values["EndpointConfiguration"])
	endpoint, _ := is["endpointconfiguration"].(answer)
	s.old = values{
		"Tags": s.old["Tags"], "BinaryMediaTypes": ours("BinaryMediaTypes", s.old, s.values, is),
		"EndpointConfiguration": merged(before, values{"VpcEndpointIds": ours("VpcEndpointIds", before, now, endpoint)}),
	}
}

func createMethod(s *step) {
	s.do("PutMethod", nil)
	s.learn(nil)
	at := only(s.values, "RestApiId", "ResourceId", "HttpMethod")
	for _, response := range listOf(s.values["MethodResponses"]) {
		s.run("apigateway.PutMethodResponse", merged(at, response))
	}
	integration, ok := s.values["Integration"].(map[string]any)
	if !ok {
		return
	}
	in := merged(at, integration)
	delete(in, "IntegrationResponses")
	delete(in, "IntegrationHttpMethod")
	in["HttpMethod"], in["ResourceMethod"] = integration["IntegrationHttpMethod"], at["HttpMethod"]
	s.run("apigateway.PutIntegration", in)
	for _, response := range listOf(integration["IntegrationResponses"]) {
		s.run("apigateway.PutIntegrationResponse", merged(at, response))
	}
}

func createDeployment(s *step) {
	atOnce := []string{"Variables", "CacheClusterEnabled", "CacheClusterSize", "TracingEnabled"}
	description, _ := s.values["StageDescription"].(map[string]any)
	in := merged(only(s.values, "DeploymentCanarySettings=CanarySettings"), only(description, atOnce...))
	in["StageDescription"] = description["Description"]
	s.learn(s.do("CreateDeployment", in))
	if len(description) == 0 || s.err != nil {
		return
	}
	stage, at := *s, only(s.values, "RestApiId", "StageName")
	stage.kind, stage.row, stage.physical = "AWS::ApiGateway::Stage", row{id: "StageName"}, s.text("StageName")
	stage.old, stage.values = merged(at, only(description, append(atOnce, "Description")...)), merged(at, description)
	s.err = stage.update()
	s.calls = stage.calls
}

// removeDeployment also removes the stage that the deployment has made, unless a newer deployment
// has taken it over.
func removeDeployment(s *step) {
	if at := only(s.values, "RestApiId", "StageName"); len(at) == 2 {
		stage, err := s.call("apigateway.GetStage", at)
		if err == nil && stage.get("deployment_id") == s.physical {
			s.run("apigateway.DeleteStage", at)
		}
	}
	s.do("DeleteDeployment", nil)
}

// settingPatches replaces all settings of a stage's methods: a single one can't be removed.
func settingPatches(before, now any) (patches []any) {
	for _, setting := range listOf(before) {
		if remove := operation("remove", methodPath(setting), nil); len(lacking(patches, []any{remove})) > 0 {
			patches = append(patches, remove)
		}
	}
	for _, setting := range listOf(now) {
		for _, name := range keysOf(mapOf(setting)) {
			if at, ok := settingPaths[name]; ok {
				patches = append(patches, operation("replace", methodPath(setting)+"/"+at, mapOf(setting)[name]))
			}
		}
	}
	return patches
}

// methodPath returns where the settings of a method are. Templates write its resource as /a/b or /~1a~1b.
func methodPath(setting any) string {
	path, _ := text(or(mapOf(setting)["ResourcePath"], "/*"))
	if path = strings.TrimLeft(strings.ReplaceAll(path, "~1", "/"), "/"); path != "*" {
		path = escaped.Replace("/" + path)
	}
	return fmt.Sprintf("/%s/%v", path, or(mapOf(setting)["HttpMethod"], "*"))
}

// settingPaths are where a stage keeps the settings of its methods.
var settingPaths = map[string]string{
	"MetricsEnabled": "metrics/enabled", "LoggingLevel": "logging/loglevel", "DataTraceEnabled": "logging/dataTrace", "ThrottlingBurstLimit": "throttling/burstLimit",
	"ThrottlingRateLimit": "throttling/rateLimit", "CachingEnabled": "caching/enabled", "CacheTtlInSeconds": "caching/ttlInSeconds", "CacheDataEncrypted": "caching/dataEncrypted",
}

func removePlan(s *step) {
	if stages := patch("/apiStages", s.values["ApiStages"], nil); len(stages) > 0 {
		s.drop("apigateway.UpdateUsagePlan", values{"UsagePlanId": s.physical, "PatchOperations": stages})
	}
	s.do("DeleteUsagePlan", nil)
}
