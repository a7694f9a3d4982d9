package resource

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/validity"
	"github.com/posternhq/postern/controlplane/template/tree"
	"github.com/posternhq/postern/internal/aws/stackreason"
)

// RestAPI is the CloudFormation resource type of a REST API. The undo log saves the API's content
// separately for rollbacks (see the constant Definition).
const RestAPI = "AWS::ApiGateway::RestApi"

func operation(op, path string, value any) any {
	o := values{"Op": op, "Path": path}
	if value != nil {
		o["Value"] = value
	}
	return o
}

var escaped = strings.NewReplacer("~", "~0", "/", "~1")

// patch returns the patch operations that change the value at a path from before to now.
func patch(path string, before, now any) (out []any) {
	switch {
	case tree.Same(before, now):
		return nil
	case slices.Contains([]string{"/policy", "/schema", "/properties"}, path):
		return []any{operation("replace", path, tree.Or(now, initial(path[1:], "")))}
	case slices.Contains([]string{"/quota", "/throttle", "/canarySettings", "/accessLogSettings"}, path) && now == nil:
		return []any{operation("remove", path, nil)}
	case path == "/jwtConfiguration":
		return jwtPatches(path, now)
	case path == "/apiStages":
		return stagePatches(before, now)
	case path == "/stageKeys":
		return patch("/stages", stageNames(before), stageNames(now))
	case path == "/methodSettings":
		return settingPatches(before, now)
	case path == "/endpointConfiguration":
		return endpointPatches(path, tree.Map(before), tree.Map(now))
	}
	name := path[strings.LastIndex(path, "/")+1:]
	switch tree.Or(now, before).(type) {
	case map[string]any:
		a, b := tree.Map(before), tree.Map(now)
		// The keys of these maps, such as stage variable names, are chosen by the user. Use them in the
		// patch path exactly as written.
		verbatim := name == "variables" ||
			strings.HasSuffix(name, "Templates") ||
			strings.HasSuffix(name, "Parameters") ||
			strings.HasSuffix(name, "Overrides")
		for _, key := range tree.Keys(a, b) {
			switch at := path + "/" + escaped.Replace(key); {
			case !verbatim:
				out = append(out, patch(path+"/"+strings.ToLower(key[:1])+key[1:], a[key], b[key])...)
			case b[key] == nil:
				out = append(out, operation("remove", at, nil))
			case !tree.Same(a[key], b[key]):
				out = append(out, operation("replace", at, b[key]))
			}
		}
	case []any:
		change := func(op string, items []any) {
			for _, v := range items {
				if word, _ := tree.Text(v); path == "/binaryMediaTypes" {
					out = append(out, operation(op, path+"/"+escaped.Replace(word), nil))
				} else {
					out = append(out, operation(op, path, word))
				}
			}
		}
		change("remove", tree.Lacking(tree.List(now), tree.List(before)))
		change("add", tree.Lacking(tree.List(before), tree.List(now)))
	default:
		return []any{operation("replace", path, tree.Or(now, initial(name, before)))}
	}
	return out
}

// endpointPatches returns the PATCH operations that change an API's endpoint configuration. The order is:
// remove VPC endpoints, change the type, add VPC endpoints. It matters because only a private API can have
// VPC endpoints.
func endpointPatches(path string, before, now values) []any {
	was, is := tree.List(before["VpcEndpointIds"]), tree.List(now["VpcEndpointIds"])
	kept := tree.Common(was, is)
	out := patch(path+"/vpcEndpointIds", was, kept)
	kind := append(tree.List(now["Types"]), "EDGE")[0]
	if !tree.Same(before["Types"], now["Types"]) {
		out = append(out, operation("replace", path+"/types/0", kind))
	}
	// A private API is always dualstack. An API that becomes public therefore starts from dualstack, and a
	// private API gets a patch of its IP address type only if the template sets that property.
	if kind != "PRIVATE" {
		was := before["IpAddressType"]
		if slices.Contains(tree.List(before["Types"]), "PRIVATE") {
			was = "dualstack"
		}
		out = append(out, patch(path+"/ipAddressType", was, now["IpAddressType"])...)
	} else if now["IpAddressType"] != nil {
		out = append(out, patch(path+"/ipAddressType", before["IpAddressType"], now["IpAddressType"])...)
	}
	return append(out, patch(path+"/vpcEndpointIds", kept, is)...)
}

// stageNames returns the stages of an API key in the form that API Gateway's patches use.
func stageNames(keys any) (names []any) {
	for _, key := range tree.List(keys) {
		names = append(names, fmt.Sprintf("%v/%v", tree.Map(key)["RestApiId"], tree.Map(key)["StageName"]))
	}
	return names
}

func planStage(stage any) string {
	return fmt.Sprintf("%v:%v", tree.Map(stage)["ApiId"], tree.Map(stage)["Stage"])
}

// stagePatches returns the patches that replace the changed stages of a usage plan, including their method
// limits.
func stagePatches(before, now any) (out []any) {
	for _, stage := range tree.Lacking(tree.List(now), tree.List(before)) {
		out = append(out, operation("remove", "/apiStages", planStage(stage)))
	}
	for _, stage := range tree.Lacking(tree.List(before), tree.List(now)) {
		out = append(out, operation("add", "/apiStages", planStage(stage)))
		if limits := tree.Map(stage)["Throttle"]; limits != nil {
			out = append(out, operation("add", "/apiStages/"+planStage(stage)+"/throttle", limits))
		}
	}
	return out
}

func createAPI(s *Step) {
	body := s.definition()
	if body == "" {
		s.make("CreateRestApi", nil)
		return
	}
	s.checkFirstImport(body)
	in := tree.Merged(values{"Body": body, "FailOnWarnings": s.values["FailOnWarnings"]}, s.values["Parameters"])
	if endpoint, ok := s.values["EndpointConfiguration"].(map[string]any); ok {
		in["EndpointConfigurationTypes"], in["VpcEndpointIds"] = tree.Joined(endpoint["Types"]), tree.Joined(endpoint["VpcEndpointIds"])
	}
	s.learn(s.run("apigateway.ImportRestApi", in))
	// Mark only the properties that the import used as applied. The update that follows then sets the
	// remaining properties, which override the values in the OpenAPI definition.
	s.old = tree.Only(s.values, "EndpointConfiguration", "Body", "BodyS3Location")
	if endpoint := s.old["EndpointConfiguration"]; endpoint != nil {
		s.old["EndpointConfiguration"] = tree.Only(tree.Map(endpoint), "Types", "VpcEndpointIds")
	}
}

// checkFirstImport fails the step in strict mode if AWS would import the definition into an API that is not yet private.
func (s *Step) checkFirstImport(definition string) {
	types, _ := tree.Text(tree.Map(s.values["Parameters"])["endpointConfigurationTypes"])
	switch violation := validity.OfFirstImport(s.id, definition, types); {
	case violation == nil:
	case s.client.Cluster.StaleView().Settings().GetStrict():
		s.err = apierr.New(apierr.KindInvalid, violation.Code, "%s", violation.Message)
	case s.values["BodyS3Location"] != nil:
		// Package leniency reports an inline Body, but cannot read buckets.
		s.tell(stackreason.Warning(violation.Warning()))
	}
}

// definition returns the OpenAPI document of an API, "" if it has none.
func (s *Step) definition() (text string) {
	if at, ok := s.values["BodyS3Location"].(map[string]any); ok {
		text, s.err = s.client.Object(s.ctx, tree.String(at["Bucket"]), tree.String(at["Key"]), tree.String(tree.Or(at["Version"], "")))
	} else if s.values["Body"] != nil {
		text = tree.String(s.values["Body"])
	}
	return text
}

func updateAPI(s *Step) {
	// Remove the description with a separate patch, because API Gateway rejects an empty string as an API's
	// description.
	if s.old["Description"] != nil && s.values["Description"] == nil {
		s.do("UpdateRestApi", values{"PatchOperations": operation("remove", "/description", nil)})
		s.old = tree.Merged(s.old, values{"Description": nil})
	}
	// Import the OpenAPI document during an update, but not during a rollback, which restores a saved copy
	// of the API (see Definition). Importing the old document would not undo a merge, and would delete the
	// parts that other stack resources have added to the API.
	if changed := s.changed(); !s.restoring && !s.undoing &&
		(slices.Contains(changed, "Body") || slices.Contains(changed, "BodyS3Location")) {
		if body := s.definition(); body != "" {
			s.redefined(s.do("PutRestApi", values{"Body": body, "Mode": tree.Or(s.values["Mode"], "overwrite")}))
		}
	}
	s.old = tree.Merged(s.old, values{"Body": s.values["Body"], "BodyS3Location": s.values["BodyS3Location"]})
	s.change("UpdateRestApi")
}

// readPolicy returns an API's resource policy, to be saved for a rollback. The result is the PATCH
// operation that sets the policy, so that an empty policy can be restored too. readLogRole does the same
// for the account's CloudWatch role.
func readPolicy(s *Step) string {
	return tree.String(operation("replace", "/policy", s.do("GetRestApi", nil).Get("policy")))
}

func readLogRole(s *Step) string {
	arn := s.do("GetAccount", nil).Get("cloudwatch_role_arn")
	// If the role has been deleted, save nothing. The account's settings still show its ARN, but a rollback
	// could not set that ARN again.
	if arn != "" {
		if _, err := s.call("iam.GetRole", values{"RoleName": arn[strings.LastIndex(arn, "/")+1:]}); IsNotFound(err) {
			return ""
		}
	}
	return tree.String(operation("replace", "/cloudwatchRoleArn", arn))
}

func patching(operation string) func(s *Step, was, now string) {
	return func(s *Step, was, _ string) { s.do(operation, values{"PatchOperations": tree.Decode(was)}) }
}

func readDefinition(s *Step) string {
	var checkpoint []byte
	checkpoint, s.err = s.client.APIs.Save(s.ctx, s.text("RestApiId"))
	return string(checkpoint)
}

func writeDefinition(s *Step, was, _ string) {
	empty := values{"openapi": "3.0.1", "info": values{"title": "", "version": ""}, "paths": values{}}
	// Restore checks no permissions, so first merge an empty OpenAPI document. That changes nothing, but
	// fails unless the caller may call PutRestApi.
	if s.do("PutRestApi", values{"Body": empty, "Mode": "merge"}); s.err == nil {
		s.err = s.client.APIs.Restore(s.ctx, s.text("RestApiId"), []byte(was))
	}
}

// redefined runs after a new OpenAPI document has been imported into the API. The document may have
// overwritten any of the template's properties. So redefined resets s.old, which makes the following update
// apply all properties again. List elements that come only from the document, such as binary media types,
// are left alone.
func (s *Step) redefined(is Answer) {
	ours := func(name string, before, now values, of Answer) []any {
		return tree.Common(tree.List(of[plainName(name)]), slices.Concat(tree.List(before[name]), tree.List(now[name])))
	}
	before, now := tree.Map(s.old["EndpointConfiguration"]), tree.Map(s.values["EndpointConfiguration"])
	endpoint, _ := is["endpointconfiguration"].(Answer)
	s.old = values{
		"Tags": s.old["Tags"], "BinaryMediaTypes": ours("BinaryMediaTypes", s.old, s.values, is),
		"EndpointConfiguration": tree.Merged(before, values{"VpcEndpointIds": ours("VpcEndpointIds", before, now, endpoint)}),
	}
}

func createMethod(s *Step) {
	s.do("PutMethod", nil)
	s.learn(nil)
	at := tree.Only(s.values, "RestApiId", "ResourceId", "HttpMethod")
	for _, response := range tree.List(s.values["MethodResponses"]) {
		s.run("apigateway.PutMethodResponse", tree.Merged(at, response))
	}
	integration, ok := s.values["Integration"].(map[string]any)
	if !ok {
		return
	}
	in := tree.Merged(at, integration)
	delete(in, "IntegrationResponses")
	delete(in, "IntegrationHttpMethod")
	in["HttpMethod"], in["ResourceMethod"] = integration["IntegrationHttpMethod"], at["HttpMethod"]
	s.run("apigateway.PutIntegration", in)
	for _, response := range tree.List(integration["IntegrationResponses"]) {
		s.run("apigateway.PutIntegrationResponse", tree.Merged(at, response))
	}
}

// linked returns the API stages, out of the template's old list (before) and new list (now), that the usage
// plan really has. A plan loses a stage when the stage is deleted. If both lists contain a stage, the entry
// in before is used.
func (s *Step) linked(before, now any) (all []any) {
	plan, err := s.call("apigateway.GetUsagePlan", values{"UsagePlanId": s.physical})
	// Ignore the error here, because the next call fails with the same problem.
	if err != nil {
		return tree.List(before)
	}
	has := map[string]bool{}
	for _, stage := range plan.List("api_stages") {
		has[planStage(stage.only("ApiId", "Stage"))] = true
	}
	for _, stage := range slices.Concat(tree.List(before), tree.List(now)) {
		if name := planStage(stage); has[name] {
			all, has[name] = append(all, stage), false
		}
	}
	return all
}

func beginPlan(s *Step) {
	if before, now := s.old["ApiStages"], s.values["ApiStages"]; !tree.Same(before, now) {
		s.old = tree.Merged(s.old, values{"ApiStages": s.linked(before, now)})
	}
}

func removePlan(s *Step) {
	if stages := patch("/apiStages", s.linked(s.values["ApiStages"], nil), nil); len(stages) > 0 {
		s.drop("apigateway.UpdateUsagePlan", values{"UsagePlanId": s.physical, "PatchOperations": stages})
	}
	s.do("DeleteUsagePlan", nil)
}
