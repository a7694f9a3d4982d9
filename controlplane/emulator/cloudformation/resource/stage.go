package resource

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
)

const stageType = "AWS::ApiGateway::Stage"

// formerDeployment returns the name of a deployment's attribute with the one that its stage had before. Earlier
// versions have stored it without the name of the stage.
func formerDeployment(of values) string { return fmt.Sprint("FormerDeployment/", of["StageName"]) }

func createDeployment(s *Step) {
	s.learn(s.do("CreateDeployment", tree.Merged(tree.Only(s.values, "DeploymentCanarySettings=CanarySettings"), values{"StageDescription": nil})))
	s.tookStage()
	s.old = tree.Merged(s.values, values{"StageDescription": nil})
}

// tookStage notes which deployment the stage of this one has had.
func (s *Step) tookStage() {
	before := s.touched[stageType+tree.String(tree.Only(s.values, "RestApiId", "StageName"))]
	if former := tree.Decode(string(before.GetValue()))["DeploymentId"]; s.err == nil && former != nil && former != s.physical {
		s.attributes[formerDeployment(s.values)] = former
	}
}

// stage returns the one that the properties of a deployment name, nil if there is none.
func (s *Step) stage(of values) Answer {
	at := tree.Only(of, "RestApiId", "StageName")
	if len(at) < 2 {
		return nil
	}
	stage, _ := s.call("apigateway.GetStage", at) // whatever else is wrong shows in the next call
	return stage
}

// deploymentStage makes the stage of a deployment what its properties say.
func deploymentStage(s *Step) {
	before := s.old["StageDescription"]
	if !tree.Same(s.old["StageName"], s.values["StageName"]) {
		before = nil
		s.leaveStage(s.old)
		if stage := s.stage(s.values); stage != nil && (s.restoring || s.undoing) {
			return // if the update has changed it, it is put back as a setting
		} else if stage != nil {
			s.pointStage(s.values, s.physical)
			s.tookStage()
		} else if s.values["StageName"] != nil {
			s.run("apigateway.CreateStage", tree.Merged(tree.Only(s.values, "RestApiId", "StageName"), values{"DeploymentId": s.physical}))
		}
	}
	s.describeStage(s.values, before, s.values["StageDescription"])
}

// describeStage changes the stage that the properties of a deployment name from one description to another.
func (s *Step) describeStage(of values, before, now any) {
	if of["StageName"] == nil || s.err != nil {
		return
	}
	stage := *s
	stage.kind, stage.row, stage.physical = stageType, row{id: "StageName"}, tree.String(of["StageName"])
	stage.old, stage.values = stageOf(of, before), stageOf(of, now)
	s.err = stage.update()
	s.calls, s.wrote = stage.calls, stage.wrote
}

// stageOf returns the properties of the stage that a deployment describes. The settings of all methods
// stand among the others there.
func stageOf(deployment values, description any) values {
	stage := tree.Merged(tree.Only(deployment, "RestApiId", "StageName"), description)
	if all := tree.Only(stage, slices.Collect(maps.Keys(settingPaths))...); len(all) > 0 {
		maps.DeleteFunc(stage, func(name string, _ any) bool { return all[name] != nil })
		stage["MethodSettings"] = append([]any{all}, tree.List(stage["MethodSettings"])...)
	}
	return stage
}

func (s *Step) pointStage(of values, deployment any) {
	s.run("apigateway.UpdateStage", tree.Merged(tree.Only(of, "RestApiId", "StageName"), values{"PatchOperations": operation("replace", "/deploymentId", deployment)}))
}

// leaveStage gives the stage of a deployment back to the former one if that is still there, as in a
// rollback, or else removes it. One that a newer deployment has taken over stays, without a canary of this one.
func (s *Step) leaveStage(of values) {
	stage := s.stage(of)
	if stage.Get("canary_settings.deployment_id") == s.physical {
		s.run("apigateway.UpdateStage", tree.Merged(tree.Only(of, "RestApiId", "StageName"), values{"PatchOperations": operation("remove", "/canarySettings", nil)}))
		of = tree.Merged(of, values{"StageDescription": tree.Merged(tree.Map(of["StageDescription"]), values{"CanarySetting": nil})})
	}
	if stage.Get("deployment_id") != s.physical {
		return
	}
	if former, _ := tree.Text(tree.Or(s.attributes[formerDeployment(of)], s.attributes["FormerDeployment"])); former != "" {
		if _, err := s.call("apigateway.GetDeployment", values{"RestApiId": of["RestApiId"], "DeploymentId": former}); !IsNotFound(err) {
			if s.pointStage(of, former); !s.undoing { // else it may never have got the description, and is put back as a setting
				s.describeStage(of, of["StageDescription"], s.client.Properties(s.ctx, s.kind, former, nil)["StageDescription"])
			}
			return
		}
	}
	if !s.restoring || s.client.Properties(s.ctx, stageType, tree.String(of["StageName"]), tree.Only(of, "RestApiId")) == nil {
		s.run("apigateway.DeleteStage", tree.Only(of, "RestApiId", "StageName"))
	}
}

func removeDeployment(s *Step) {
	s.leaveStage(s.values)
	s.do("DeleteDeployment", nil)
}

// settingPatches replaces all settings of a stage's methods: a single one can't be removed.
func settingPatches(before, now any) (patches []any) {
	for _, setting := range tree.List(before) {
		// To remove settings that the stage lacks is an error, so one is set first.
		path := methodPath(setting)
		patches = append(patches, operation("replace", path+"/metrics/enabled", false), operation("remove", path, nil))
	}
	for _, setting := range tree.List(now) {
		for _, name := range tree.Keys(tree.Map(setting)) {
			if at, ok := settingPaths[name]; ok {
				patches = append(patches, operation("replace", methodPath(setting)+"/"+at, tree.Map(setting)[name]))
			}
		}
	}
	return patches
}

// storedPath is the member of the settings of a method in the undo log, with their path as the stage has it.
const storedPath = "StoredPath"

// methodPath returns where the settings of a method are. Templates write its resource as /a/b or /~1a~1b.
func methodPath(setting any) string {
	if path, ok := tree.Map(setting)[storedPath].(string); ok {
		return path
	}
	path, _ := tree.Text(tree.Or(tree.Map(setting)["ResourcePath"], "/*"))
	if path = strings.TrimLeft(strings.ReplaceAll(path, "~1", "/"), "/"); path != "*" {
		path = escaped.Replace("/" + path)
	}
	return fmt.Sprintf("/%s/%v", path, tree.Or(tree.Map(setting)["HttpMethod"], "*"))
}

// settingPaths are where a stage keeps the settings of its methods.
var settingPaths = map[string]string{
	"MetricsEnabled": "metrics/enabled", "LoggingLevel": "logging/loglevel", "DataTraceEnabled": "logging/dataTrace", "ThrottlingBurstLimit": "throttling/burstLimit",
	"ThrottlingRateLimit": "throttling/rateLimit", "CachingEnabled": "caching/enabled", "CacheTtlInSeconds": "caching/ttlInSeconds", "CacheDataEncrypted": "caching/dataEncrypted",
	// No template has these, but a stage in the undo log.
	"RequireAuthorizationForCacheControl": "caching/requireAuthorizationForCacheControl", "UnauthorizedCacheControlHeaderStrategy": "caching/unauthorizedCacheControlHeaderStrategy",
}

// readStage returns the properties that a template would give a stage.
func readStage(s *Step) string {
	is := s.do("GetStage", nil)
	if IsNotFound(s.err) {
		s.err = nil
		s.do("GetRestApi", nil)
		return ""
	}
	stage := is.only("DeploymentId", "Description", "Variables", "Tags", "TracingEnabled", "CacheClusterEnabled", "CacheClusterSize", "ClientCertificateId", "DocumentationVersion")
	if log, ok := is["accesslogsettings"].(Answer); ok {
		stage["AccessLogSetting"] = log.only("DestinationArn", "Format")
	}
	if canary, ok := is["canarysettings"].(Answer); ok {
		stage["CanarySetting"] = canary.only("DeploymentId", "PercentTraffic", "StageVariableOverrides", "UseStageCache")
	}
	methods := tree.Map(is["methodsettings"])
	for _, key := range slices.Backward(tree.Keys(methods)) { // */* last, or the others would begin as copies of it
		setting := tree.Merged(methods[key].(Answer).only(slices.Collect(maps.Keys(settingPaths))...), values{storedPath: "/" + key})
		stage["MethodSettings"] = append(tree.List(stage["MethodSettings"]), setting)
	}
	return tree.String(stage)
}

func writeStage(s *Step, was, now string) {
	stage := *s
	stage.physical, stage.attributes = s.text("StageName"), values{}
	stage.old, stage.values = tree.Merged(s.values, tree.Decode(now)), tree.Merged(s.values, tree.Decode(was))
	if now == "" {
		s.err = stage.create()
	} else {
		s.err = stage.update()
	}
}

// readPlans returns the usage plans of a stage, which lose it when it is deleted: what each says of it, by their ids.
func readPlans(s *Step) string {
	plans := values{}
	for _, plan := range s.run("apigateway.GetUsagePlans", values{"Limit": "500"}).List("item") { // above the limit of an account
		for _, stage := range plan.List("api_stages") {
			if stage.Get("api_id") != s.text("RestApiId") || stage.Get("stage") != s.text("StageName") {
				continue
			}
			one := stage.only("ApiId", "Stage", "Throttle")
			for method, limits := range tree.Map(one["Throttle"]) {
				tree.Map(one["Throttle"])[method] = values{"BurstLimit": json.Number(limits.(Answer).Get("burst_limit")), "RateLimit": json.Number(limits.(Answer).Get("rate_limit"))}
			}
			plans[plan.Get("id")] = one
		}
	}
	return tree.String(plans)
}

func writePlans(s *Step, was, now string) {
	has := tree.Decode(now)
	for id, stage := range tree.Decode(was) {
		if has[id] == nil {
			s.drop("apigateway.UpdateUsagePlan", values{"UsagePlanId": id, "PatchOperations": stagePatches(nil, stage)})
		}
	}
}
