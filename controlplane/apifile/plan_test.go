package apifile

import (
	"fmt"
	"strings"
	"testing"
)

func planOf(changes ...string) string {
	return `{"format_version": "1.2", "terraform_version": "1.9.0", "planned_values": {}, "resource_changes": [` + strings.Join(changes, ",") + "]}"
}

// change returns a resource of a plan. A data source has the prefix "data.".
func change(address, before, after string) string {
	rest, isData := strings.CutPrefix(address, "data.")
	kind, _, _ := strings.Cut(rest, ".")
	mode := map[bool]string{false: "managed", true: "data"}[isData]
	return fmt.Sprintf(`{"address": %q, "mode": %q, "type": %q, "change": {"before": %s, "after": %s}}`, address, mode, kind, before, after)
}

func TestWhichResourceOfAPlanIsRead(t *testing.T) {
	const withPolicy, none = `{"policy": "other"}`, "null"
	created := change(terraformAPI+".a", none, `{"policy": "new"}`)
	for plan, want := range map[string]string{
		planOf(created, change(terraformAPI+".b", none, "{}"), change("aws_s3_bucket_policy.s", none, withPolicy)):             "new",
		planOf(created, change("data."+terraformAPI+".d", none, withPolicy), change("data."+terraformPolicy+".d", none, "{}")): "new",
		planOf(created, change(terraformAPI+".b", withPolicy, none)):                                                           "--select",
		planOf(created, change(terraformPolicy+".b", none, withPolicy)):                                                        "--select",
		`{"format_version": "1.0", "terraform_version": "1.9.0", "values": {}}`:                                                "a Terraform state",
	} {
		if got := readOutside(plan, Outside{}); !strings.Contains(got, want) || IsPlan([]byte(plan)) == strings.Contains(want, "state") {
			t.Errorf("%s: got %s, want %s", plan, got, want)
		}
	}
	unknown := planOf(change(terraformAPI+".a", `{"policy": "old"}`, `{}, "after_unknown": {"policy": true}`))
	if got := readOutside(unknown, Outside{IsOldSide: true}); got != "old" {
		t.Errorf("the old side of an unknown policy: got %s", got)
	}
}

func TestWhatElseOfAPlanDecidesAccess(t *testing.T) {
	changes := []string{
		change(terraformAPI+".a", "null", `{"policy": "p", "endpoint_configuration": [{"types": ["PRIVATE"]}]}`),
		change("aws_apigatewayv2_api.x", "null", `{"endpoint_configuration": [{"types": ["REGIONAL"]}]}`),
	}
	for _, address := range []string{
		"aws_api_gateway_method.m", "aws_vpc_endpoint.e", "aws_api_gateway_deployment.d", "aws_api_gateway_stage.s", "data.aws_vpc_endpoint.e",
	} {
		changes = append(changes, change(address, "null", "{}"))
	}
	const want = "aws_api_gateway_method.m aws_api_gateway_rest_api.a aws_vpc_endpoint.e"
	if got, _ := uncomparedIn(t, planOf(changes...), Outside{}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if found, _ := FindIn([]byte(planOf(changes...)), Outside{}); found.describe().endpointType != "PRIVATE" {
		t.Errorf("got the kind %q", found.Kind)
	}
}
