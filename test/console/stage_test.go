package console_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
)

// TestMethodAndStage uploads a definition, edits a mapping template, and follows a request to the stage's log and to
// the counts of a rollout.
func TestMethodAndStage(t *testing.T) {
	chromium(t)
	l := start(t)
	b := openTab(t, "http://"+l.Addresses().API)
	b.as(1400, "light")
	b.goTo("/console/import")
	look[any](b, `{
		const files = new DataTransfer();
		files.items.add(new File([JSON.stringify({
			openapi: "3.0.1", info: {title: "shop", version: "1"},
			"x-amazon-apigateway-endpoint-configuration": {types: ["REGIONAL"]},
			paths: {"/orders": {get: {responses: {200: {description: "OK"}}, "x-amazon-apigateway-integration": {
				type: "mock",
				requestTemplates: {"application/json": '{"statusCode": 200}'},
				responses: {default: {statusCode: "200", responseTemplates: {"application/json": "old body"}}}}}}},
		})], "shop.json"));
		document.querySelector("[type=file]").files = files.files;
	}; 0`)
	b.press("Import API")
	b.until("GET /orders")
	api := look[string](b, "location.pathname")
	id := strings.TrimPrefix(api, "/console/apis/")
	method := look[string](b, `document.querySelector("#methods tbody a").pathname`)
	stage := api + "/stages/test"

	b.goTo(method)
	b.unfold("Edit response template")
	b.fill("Template", "new body")
	b.press("Save response template")
	b.until("The change is saved")
	b.goTo(api)
	b.press("Deploy")
	b.until("Up to date")
	keys := credentials.NewStaticCredentialsProvider("123456789012", "x", "")
	apis := apigateway.New(apigateway.Options{BaseEndpoint: &b.site, Region: l.region, Credentials: keys})
	roles := iam.New(iam.Options{BaseEndpoint: &b.site, Region: l.region, Credentials: keys})
	must(roles.CreateRole(t.Context(), &iam.CreateRoleInput{
		RoleName: new("logs"),
		AssumeRolePolicyDocument: new(`{"Version": "2012-10-17", "Statement": [
			{"Effect": "Allow", "Principal": {"Service": "apigateway.amazonaws.com"}, "Action": "sts:AssumeRole"}]}`),
	}))(t)
	must(apis.UpdateAccount(t.Context(), &apigateway.UpdateAccountInput{PatchOperations: []types.PatchOperation{{
		Op:    types.OpReplace,
		Path:  new("/cloudwatchRoleArn"),
		Value: new("arn:aws:iam::123456789012:role/logs"),
	}}}))(t)
	b.goTo(stage)
	b.until("Logging is off")
	b.unfold("Set the log level")
	look[any](b, `document.querySelector("#log select").value = "INFO"`)
	b.press("Save log level")
	b.until("No request has been logged yet")

	// This is the state in which `postern api rollout` leaves a stage during its last step.
	canary := must(apis.CreateDeployment(t.Context(), &apigateway.CreateDeploymentInput{
		RestApiId:      &id,
		StageName:      new("test"),
		CanarySettings: &types.DeploymentCanarySettings{PercentTraffic: 100},
	}))(t)
	must(apis.UpdateStage(t.Context(), &apigateway.UpdateStageInput{
		RestApiId: &id,
		StageName: new("test"),
		PatchOperations: []types.PatchOperation{{
			Op:    types.OpReplace,
			Path:  new("/canarySettings/stageVariableOverrides/posternRollout_" + *canary.Id),
			Value: new("old"),
		}},
	}))(t)
	l.settle()
	b.goTo(api)
	look[any](b, `document.querySelector("#call [name=from]").value = "internet"`)
	b.press("Call")
	b.until("new body")
	b.goTo(stage)
	b.until("Rollout in progress")
	b.until("GET /test/orders")
	b.until(*canary.Id + "\t1\t0\t0")

	for name, page := range map[string]string{"api": api, "method": method, "stage": stage, "import": "/console/import?api=" + id} {
		for width, scheme := range map[int64]string{1400: "light", 390: "dark"} {
			b.as(width, scheme)
			b.goTo(page)
			b.accessible(name + " " + scheme)
		}
	}
}
