package conformance

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/google/go-cmp/cmp"
)

// The region and the literal ids of the seed document.
const (
	seedRegion = "us-west-2"
	seedFirst  = "vpce-0212a4ababd5b8c3e"
	seedSecond = "vpce-0393a628149c867ee"
	seedThird  = "vpce-01d622316a7df47f9"
)

// configurationOf returns the endpointConfiguration that the CLI printed. Older CLI releases do not know ipAddressType,
// which every private API has, and drop it.
func configurationOf(out map[string]any) any {
	c, ok := out["endpointConfiguration"].(map[string]any)
	if _, printed := c["ipAddressType"]; ok && !printed {
		c["ipAddressType"] = "dualstack"
	}
	return c
}

// endpointConfiguration returns the expected part of an output.
func endpointConfiguration(ids ...string) map[string]any {
	out := map[string]any{"types": []any{"PRIVATE"}, "ipAddressType": "dualstack"}
	if len(ids) > 0 {
		list := make([]any, len(ids))
		for i, id := range ids {
			list[i] = id
		}
		out["vpcEndpointIds"] = list
	}
	return out
}

// isTime reports whether v is a time as printed by version 1 of the CLI (a number) or by version 2 (ISO 8601).
func isTime(v any) bool {
	switch v := v.(type) {
	case float64:
		return v > 1e9
	case string:
		_, err := time.Parse(time.RFC3339, v)
		return err == nil
	}
	return false
}

// S39: the command of the seed document, unchanged.
func TestS39_CreateRestApiByCLI(t *testing.T) {
	t.Parallel()
	c := newCLI(t, cluster(t).API, account(), "us-east-1")
	out := c.run(`aws apigateway create-rest-api \
        --name 'Simple PetStore (AWS CLI, Private)' \
        --description 'Simple private PetStore API' \
        --region us-west-2 \
        --endpoint-configuration '{ "types": ["PRIVATE"] }'`)
	if id, _ := out["id"].(string); len(id) != 10 {
		t.Errorf("id %v: want 10 characters", out["id"])
	}
	if !isTime(out["createdDate"]) {
		t.Errorf("createdDate %v", out["createdDate"])
	}
	if out["name"] != "Simple PetStore (AWS CLI, Private)" || out["description"] != "Simple private PetStore API" {
		t.Errorf("output %v", out)
	}
	if diff := cmp.Diff(endpointConfiguration(), configurationOf(out)); diff != "" {
		t.Errorf("the result differs from the expected value:\n%s", diff)
	}
}

// S44: the sample outputs show the type as text and the date in ISO 8601. On the
// wire, the type is a list and the date a number of seconds.
func TestS44_SampleOutputOnTheWire(t *testing.T) {
	c := newClients(cluster(t).API, account(), seedRegion)
	ctx, x := withExchange(t.Context())
	if _, err := c.apigateway.CreateRestApi(ctx, &apigateway.CreateRestApiInput{
		Name: aws.String("Simple PetStore (node.js SDK, private)"), Description: aws.String("Demo"),
		EndpointConfiguration: &types.EndpointConfiguration{Types: []types.EndpointType{types.EndpointTypePrivate}},
	}); err != nil {
		t.Fatal(err)
	}
	var body map[string]json.RawMessage
	if err := json.Unmarshal(x.body, &body); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"createdDate", "description", "endpointConfiguration", "id", "name"} {
		if _, ok := body[key]; !ok {
			t.Errorf("no %s in %s", key, x.body)
		}
	}
	if date := string(body["createdDate"]); len(date) != 10 || strings.Trim(date, "0123456789") != "" {
		t.Errorf("createdDate %s: want whole seconds since 1970", date)
	}
	var configuration map[string]json.RawMessage
	if err := json.Unmarshal(body["endpointConfiguration"], &configuration); err != nil {
		t.Fatal(err)
	}
	if got := string(configuration["types"]); got != `["PRIVATE"]` {
		t.Errorf("types %s", got)
	}
}

// S65: endpoints are associated at creation, and kept in the given order. Their ids
// are from the seed document, so this cluster accepts unknown endpoints.
func TestS65_AssociateAtCreation(t *testing.T) {
	t.Parallel()
	who := account()
	c := newCLI(t, permissive.addresses(t).API, who, "us-east-1")
	out := c.run(`aws apigateway create-rest-api \
    --name Petstore \
    --endpoint-configuration '{ "types": ["PRIVATE"], "vpcEndpointIds" : ["vpce-0212a4ababd5b8c3e", "vpce-0393a628149c867ee"] }' \
    --region us-west-2`)
	id, _ := out["id"].(string)
	if len(id) != 10 || out["name"] != "Petstore" || out["apiKeySource"] != "HEADER" || !isTime(out["createdDate"]) {
		t.Errorf("output %v", out)
	}
	if diff := cmp.Diff(endpointConfiguration(seedFirst, seedSecond), configurationOf(out)); diff != "" {
		t.Errorf("the result differs from the expected value:\n%s", diff)
	}
	// How the CLI prints a date depends on its version, so the number is read from the
	// wire.
	ctx, x := withExchange(t.Context())
	if _, err := newClients(permissive.addresses(t).API, who, seedRegion).apigateway.GetRestApi(ctx, &apigateway.GetRestApiInput{RestApiId: &id}); err != nil {
		t.Fatal(err)
	}
	var wire struct{ CreatedDate float64 }
	if err := json.Unmarshal(x.body, &wire); err != nil || wire.CreatedDate < 1e9 {
		t.Errorf("createdDate on the wire: %v in %s", err, x.body)
	}
}

// petstore creates the API from which the updates of the seed document start.
func petstore(t *testing.T, who string, endpoints ...string) string {
	t.Helper()
	out, err := newClients(permissive.addresses(t).API, who, seedRegion).apigateway.CreateRestApi(t.Context(), &apigateway.CreateRestApiInput{
		Name: aws.String("Petstore"),
		EndpointConfiguration: &types.EndpointConfiguration{
			Types: []types.EndpointType{types.EndpointTypePrivate}, VpcEndpointIds: endpoints,
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return *out.Id
}

// updatePetstore runs one of the updates of the seed document. Only the id of the API
// is different.
func updatePetstore(t *testing.T, who, id, command string) map[string]any {
	t.Helper()
	c := newCLI(t, permissive.addresses(t).API, who, "us-east-1")
	return c.run(strings.Replace(command, "u67n3ov968", id, 1))
}

const (
	seedAssociate = `aws apigateway update-rest-api \
    --rest-api-id u67n3ov968 \
    --patch-operations "op='add',path='/endpointConfiguration/vpcEndpointIds',value='vpce-01d622316a7df47f9'" \
    --region us-west-2`
	seedDisassociate = `aws apigateway update-rest-api \
    --rest-api-id u67n3ov968 \
    --patch-operations "op='remove',path='/endpointConfiguration/vpcEndpointIds',value='vpce-0393a628149c867ee'" \
    --region us-west-2`
)

// S66: the quotes of the shorthand syntax are handled, and the new ID is appended last.
func TestS66_AssociateByCLI(t *testing.T) {
	t.Parallel()
	who := account()
	out := updatePetstore(t, who, petstore(t, who, seedFirst, seedSecond), seedAssociate)
	if diff := cmp.Diff(endpointConfiguration(seedFirst, seedSecond, seedThird), configurationOf(out)); diff != "" {
		t.Errorf("the result differs from the expected value:\n%s", diff)
	}
	if diff := cmp.Diff(any(map[string]any{}), out["tags"]); diff != "" {
		t.Errorf("tags: %s", diff)
	}
}

// S67: the value of the operation is the id. The other ids keep their order.
func TestS67_DisassociateByCLI(t *testing.T) {
	t.Parallel()
	who := account()
	out := updatePetstore(t, who, petstore(t, who, seedFirst, seedSecond, seedThird), seedDisassociate)
	if diff := cmp.Diff(endpointConfiguration(seedFirst, seedThird), configurationOf(out)); diff != "" {
		t.Errorf("the result differs from the expected value:\n%s", diff)
	}
}

// S68: the fields of an update's output. The document shows a number for apiKeySource
// by mistake: it is HEADER.
func TestS68_UpdateOutput(t *testing.T) {
	t.Parallel()
	who := account()
	id := petstore(t, who, seedFirst, seedSecond)
	out := updatePetstore(t, who, id, seedAssociate)
	for _, key := range []string{"name", "apiKeySource", "tags", "createdDate", "endpointConfiguration", "id"} {
		if _, ok := out[key]; !ok {
			t.Errorf("no %s in %v", key, slices.Sorted(maps.Keys(out)))
		}
	}
	if out["apiKeySource"] != "HEADER" || out["id"] != id || out["name"] != "Petstore" || !isTime(out["createdDate"]) {
		t.Errorf("output %v", out)
	}
}

// Without the setting that allows unknown endpoints, an endpoint must exist.
func TestUnknownEndpointIsRefused(t *testing.T) {
	t.Parallel()
	c := newCLI(t, cluster(t).API, account(), seedRegion)
	said := c.fails(`aws apigateway create-rest-api --name Petstore \
    --endpoint-configuration '{ "types": ["PRIVATE"], "vpcEndpointIds" : ["vpce-0212a4ababd5b8c3e"] }'`)
	if !strings.Contains(said, "BadRequestException") || !strings.Contains(said, seedFirst) {
		t.Errorf("the CLI says %q", said)
	}
}
