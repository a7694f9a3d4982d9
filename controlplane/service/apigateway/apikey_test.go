package apigateway

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	"github.com/posternhq/postern/test/servicetest"
)

const secretValue = "a-value-that-nobody-sees"

func (a *testAPI) key(name, value string) *apigatewayv1.ApiKey {
	a.Helper()
	return must(a.CreateApiKey(a.ctx, &apigatewayv1.CreateApiKeyRequest{Name: new(name), Value: new(value), Enabled: new(true)}))(a)
}

// No record contains the value of a key in the clear, and therefore no log entry, snapshot, backup or audit
// event does. This holds even if the request had a token and was repeated.
func TestValuesOfKeysAreSealed(t *testing.T) {
	a := newTestAPI(t)
	ctx := metadata.NewIncomingContext(a.ctx, metadata.Pairs("idempotency_key", "once"))
	create := func(ctx context.Context) *apigatewayv1.ApiKey {
		return must(a.CreateApiKey(ctx, &apigatewayv1.CreateApiKeyRequest{Name: new("k"), Value: new(secretValue)}))(a)
	}
	first, again := create(ctx), create(ctx)
	if first.GetValue() != secretValue || !proto.Equal(first, again) {
		t.Errorf("answers %v and %v", first, again)
	}
	for r := range a.cluster.Store.View().Records() {
		if encoded := must(proto.Marshal(r))(t); bytes.Contains(encoded, []byte(secretValue)) {
			t.Errorf("%v has the value", r.GetKey())
		}
	}
	shown := must(a.GetApiKey(a.ctx, &apigatewayv1.GetApiKeyRequest{ApiKey: first.GetId()}))(t)
	asked := must(a.GetApiKey(a.ctx, &apigatewayv1.GetApiKeyRequest{ApiKey: first.GetId(), IncludeValue: new(true)}))(t)
	if shown.Value != nil || asked.GetValue() != secretValue {
		t.Errorf("shown %v, asked %v", shown, asked)
	}
}

func TestAPIKeys(t *testing.T) {
	a := newTestAPI(t)
	made := a.key("one", secretValue)
	_, err := a.CreateApiKey(a.ctx, &apigatewayv1.CreateApiKeyRequest{Value: new(secretValue)})
	servicetest.WantError(t, err, apierr.KindConflict, "API Key already exists")
	_, err = a.CreateApiKey(a.ctx, &apigatewayv1.CreateApiKeyRequest{Name: new(strings.Repeat("n", 1025))})
	servicetest.WantError(t, err, apierr.KindInvalid, "Invalid API Key name, can be at most 1024 characters.")
	patch := func(op string) error {
		_, err := a.UpdateApiKey(a.ctx, &apigatewayv1.UpdateApiKeyRequest{ApiKey: made.GetId(), PatchOperations: ops(op)})
		return err
	}
	servicetest.WantError(t, patch("remove /description"), apierr.KindInvalid, "Invalid patch path  '/description' specified for op 'remove'. Must be one of: [/stages, /labels]")
	servicetest.WantError(t, patch("replace /value x"), apierr.KindInvalid, "Invalid patch path  '/value' specified for op 'replace'. Must be one of: [/description, /enabled, /name, /customerId]")

	// The value is free again after the key is gone.
	if _, err := a.DeleteApiKey(a.ctx, &apigatewayv1.DeleteApiKeyRequest{ApiKey: made.GetId()}); err != nil {
		t.Fatal(err)
	}
	a.key("two", secretValue)
}

func TestTagsOfKeysAndPlans(t *testing.T) {
	a := newTestAPI(t)
	plan := a.plan("p")
	for _, arn := range []string{"arn:aws:apigateway:us-west-2::/apikeys/" + a.key("k", secretValue).GetId(), "arn:aws:apigateway:us-west-2::/usageplans/" + plan.GetId()} {
		if _, err := a.TagResource(a.ctx, &apigatewayv1.TagResourceRequest{ResourceArn: arn, Tags: &awsv1.StringMap{Entries: map[string]string{"a": "1", "b": "2"}}}); err != nil {
			t.Fatal(err)
		}
		if _, err := a.UntagResource(a.ctx, &apigatewayv1.UntagResourceRequest{ResourceArn: arn, TagKeys: []string{"a", "absent"}}); err != nil {
			t.Fatal(err)
		}
		tags := must(a.GetTags(a.ctx, &apigatewayv1.GetTagsRequest{ResourceArn: arn}))(t).GetTags().GetEntries()
		if len(tags) != 1 || tags["b"] != "2" {
			t.Errorf("%s has %v", arn, tags)
		}
	}
	_, err := a.GetTags(a.ctx, &apigatewayv1.GetTagsRequest{ResourceArn: "arn:aws:apigateway:us-west-2::/usageplans/nothing"})
	servicetest.WantError(t, err, apierr.KindNotFound, "UsagePlan nothing was not found")
}
