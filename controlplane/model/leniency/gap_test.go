package leniency_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/posternhq/postern/controlplane/model/image"
	"github.com/posternhq/postern/controlplane/model/leniency"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestGaps(t *testing.T) {
	calling := func(kind, uri string) string {
		return fmt.Sprintf(`resources {resource_methods {key: "GET" value {method_integration {type: %q uri: %q}}}}`, kind, uri)
	}
	const function = "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:f/invocations"
	for _, c := range []struct{ kind, text, want string }{
		{"deployment", calling("HTTP", "https://example.com/"), ""},
		{"deployment", calling("HTTP", "http://localhost:8080/"), "backend-address"},
		{"deployment", calling("AWS", "arn:aws:apigateway:us-west-2:sqs:path/jobs"), "resource-policy"},
		{"deployment", calling("AWS", "arn:aws:apigateway:us-west-2:s3:path/files"), ""},
		{"deployment", calling("AWS_PROXY", function), "own-function"},
		{"function", `configuration {runtime: "nodejs18.x" kms_key_arn: "key"}`, "deprecated-runtime function-sandbox no-effect"},
		{"instance", `instance {image_id: "ami-12345678" iam_instance_profile {}}`, "instance-calls unknown-image"},
		{"instance", fmt.Sprintf(`instance {image_id: %q}`, image.All("us-west-2")[0].GetImageId()), ""},
		{"role", `permissions {inline {document: '{"Action": "dynamodb:Query"}'}}`, ""},
		{"role", `permissions {inline {document: '{"Null": {"dynamodb:LeadingKeys": true}}'}}`, "condition-key"},
		{"stack_resource", `type: "AWS::SQS::QueuePolicy" state {attributes: "{}"}`, "resource-policy"},
		{"stack_resource", `type: "AWS::S3::BucketPolicy" state {attributes: "{}"}`, ""},
	} {
		cluster := servicetest.NewCluster()
		for kind, text := range map[string]string{c.kind: c.text, "stage": `deployment_id: "it"`} {
			const format = `key {type: TYPE_%s account: "123456789012" region: "us-west-2" id: "api/it"} %s {%s}`
			r := &statev1.Record{}
			if err := prototext.Unmarshal(fmt.Appendf(nil, format, strings.ToUpper(kind), kind, text), r); err != nil {
				t.Fatal(err)
			}
			if kind == "role" {
				r.Key.Region = ""
			}
			cluster.Put(t, r)
		}
		var kinds []string
		for _, f := range leniency.Gaps(cluster.StaleView(), "", leniency.GapSources{}) {
			kinds = append(kinds, string(f.Kind))
		}
		if got := strings.Join(kinds, " "); got != c.want {
			t.Errorf("%s {%s}: got the gaps %q, want %q", c.kind, c.text, got, c.want)
		}
	}
}
