package procs_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/tenant"
)

const routedName = "shop.example.com"

// greenDefinition describes a private API that only a domain name leads to.
const greenDefinition = `{"openapi": "3.0.1", "info": {"title": "green", "version": "1"},
	"x-amazon-apigateway-policy": ` + routedPolicy + `,
	"paths": {"/": {"get": {"responses": {"200": {"description": "ok"}}, "x-amazon-apigateway-integration": {
		"type": "mock", "requestTemplates": {"application/json": "{\"statusCode\": 200}"},
		"responses": {"default": {"statusCode": "200",
			"responseTemplates": {"application/json": "green"}}}}}}}}`

const routedPolicy = `{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "*"}}`

// routedShop is a private domain name with one rule, which leads to the tenant's API at first.
type routedShop struct {
	*tenant.Tenant
	green, ruleID, rulePath string
}

func shopRule(api string) string {
	return fmt.Sprintf(`{"priority": 7, "actions": [{"invokeApi": {"apiId": %q, "stage": "test", "stripBasePath": true}}],
		"conditions": [{"matchBasePaths": {"anyOf": ["shop/v2"]}},
			{"matchHeaders": {"anyOf": [{"header": "x-release", "valueGlob": "next*"}]}}]}`, api)
}

func newRoutedShop(t *testing.T, c supervised) routedShop {
	t.Helper()
	s := routedShop{Tenant: c.tenant(t)}
	var created struct{ ID, DomainNameID, DomainNameARN, RoutingRuleID string }
	call := func(method, path, body string) uint64 {
		version, err := tenant.AWS(t.Context(), http.DefaultClient, c.addresses.API, method, path, json.RawMessage(body), &created)
		if err != nil {
			t.Fatalf("%s %s: %v", method, path, err)
		}
		return version
	}
	call("POST", "/restapis?mode=import&endpointConfigurationTypes=PRIVATE", greenDefinition)
	s.green = created.ID
	call("PATCH", "/restapis/"+s.green, `{"patchOperations": [{"op": "replace", "path": "/disableExecuteApiEndpoint", "value": "true"}]}`)
	call("POST", "/restapis/"+s.green+"/deployments", `{"stageName": "test"}`)
	call("POST", "/domainnames", fmt.Sprintf(`{"domainName": %q, "policy": %q, "routingMode": "ROUTING_RULE_ONLY",
		"endpointConfiguration": {"types": ["PRIVATE"]}}`, routedName, routedPolicy))
	call("POST", "/domainnameaccessassociations", fmt.Sprintf(`{"domainNameArn": %q, "accessAssociationSource": %q,
		"accessAssociationSourceType": "VPCE"}`, created.DomainNameARN, s.Endpoint))
	rules := "/v2/domainnames/" + routedName + "/routingrules"
	query := "?domainNameId=" + created.DomainNameID
	c.wait(t, call("POST", rules+query, shopRule(s.API)))
	s.ruleID = created.RoutingRuleID
	s.rulePath = rules + "/" + s.ruleID + query
	return s
}

// wantResponse sends a GET request with the rule's header, and checks that the response's body contains a string.
func (routedShop) wantResponse(t *testing.T, client *http.Client, url, want string) {
	t.Helper()
	defer client.CloseIdleConnections()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("X-Release", "next")
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || !strings.Contains(string(body), want) {
		t.Errorf("%s: got %s, %v; want %q", url, body, err, want)
	}
}

// TestRoutingRules switches a rule to another API and explains the result. It then moves the rule to a new node, and from
// there to a restored cluster.
func TestRoutingRules(t *testing.T) {
	optional.Tool(t, "curl")
	// The domain name has no certificate.
	c := up(t, t.TempDir(), "--nodes", "1", "--edges", "1", "--no-strict")
	s := newRoutedShop(t, c)
	t.Setenv("POSTERN_API", "http://"+c.addresses.API)
	t.Setenv("AWS_REGION", "us-west-2")
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	wantOutput := func(exit int, want string, args ...string) {
		t.Helper()
		r, err := clusters.Run(within(t, 3*patience), binary, args...)
		if err != nil || r.Exit != exit || !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Errorf("%v: got %+v, %v; want exit code %d and %q", args, r, err, exit, want)
		}
	}

	switchToGreen := []string{
		"staleness", "tenant/test", "--domain", routedName + "/shop/v2", "-H", "x-release: next", "--expect-body", "green", "--",
		"curl", "-fsS", "-X", "PUT", "-H", "Content-Type: application/json", "-d", shopRule(s.green),
		"http://" + c.addresses.API + s.rulePath,
	}
	wantOutput(0, "PutRoutingRule", switchToGreen...)
	wantOutput(2, "leads this request to "+s.green, switchToGreen...)

	why := []string{"vpc", "why", s.VPC, "https://" + s.Name + "/shop/v2", "-H", "Host: " + routedName}
	wantOutput(1, "X-Release:", why...)
	wantOutput(0, "routing rule "+s.ruleID, append(why, "-H", "x-release: next", "-H", "x-release: last")...)
	s.wantResponse(t, http.DefaultClient, c.addresses.Console+"domains", "Rule "+s.ruleID)
	s.wantResponse(t, http.DefaultClient, c.addresses.Console+"map?from="+s.VPC+"&api="+s.green+"&name="+routedName, "X-Release: next")

	c.run(t, "add", "node")
	c.run(t, "remove", "n1")
	dir, version := c.moveByBackup(t)
	restored := up(t, dir, "--nodes", "1", "--edges", "1")
	restored.wait(t, version)
	s.wantResponse(t, s.Client(restored.edges()), "https://"+routedName+"/shop/v2", "green")
}
