package validity_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/validity"
	"github.com/posternhq/postern/controlplane/state"
	acmv1 "github.com/posternhq/postern/proto/postern/acm/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// record parses a record of a type from the text of its value.
func record(t *testing.T, kind, text string) *statev1.Record {
	t.Helper()
	r := &statev1.Record{}
	text = fmt.Sprintf(`key {type: TYPE_%s account: "123456789012" region: "us-west-2" id: "it"} %s {%s}`, strings.ToUpper(kind), kind, text)
	if err := prototext.Unmarshal([]byte(text), r); err != nil {
		t.Fatalf("parsing the record %s failed: %v", text, err)
	}
	return r
}

func TestRecords(t *testing.T) {
	long := func(n int) string { return strings.Repeat("a", n) }
	rule := func(text string) string { return `listeners {listener {protocol: "HTTP"} rules {rule {` + text + `}}}` }
	attribute := func(protocol, key string) string {
		return `group {protocol: "` + protocol + `"} attributes {key: "` + key + `" value: "%s"}`
	}
	function := func(text string) string { return `configuration {runtime: "nodejs22.x" ` + text + `}` }
	host := rule(`conditions {field: "host-header" host_header_config {values: "%s"}}`)
	const link = `resource_methods {key: "GET" value {method_integration {connection_type: "VPC_LINK" connection_id: "%s"}}}`
	const backend = `resource_methods {key: "GET" value {method_integration {uri: "%s"}}}`
	for _, c := range []struct{ kind, text, good, bad string }{
		{"load_balancer", host, "*.example.com", "example.com:8080"},
		{"load_balancer", host, "api.*", "localhost"},
		{"load_balancer", host, long(124) + ".com", long(125) + ".com"},
		{"load_balancer", rule(`conditions {field: "path-pattern" path_pattern_config {values: "%s"}}`), "/pets/*", "/pets/{id}"},
		{"load_balancer", rule(`conditions {field: "http-header" http_header_config {http_header_name: "%s"}}`), "X-Host", "host"},
		{"load_balancer", rule(`conditions {field: "http-request-method" http_request_method_config {values: "%s"}}`), "GET", "get"},
		{"load_balancer", rule(`conditions {field: "%s" source_ip_config {}}`), "source-ip", "host-header"},
		{"load_balancer", rule(`actions {type: "redirect" redirect_config {path: "/#{%s}"}}`), "path", "query"},
		{"load_balancer", rule(`actions {forward_config {target_group_stickiness_config {enabled: true duration_seconds: %s}}}`), "1", "0"},
		{"load_balancer", `balancer {type: "application"} attributes {key: "load_balancing.cross_zone.enabled" value: "%s"}`, "true", "false"},
		{"load_balancer", `attributes {key: "access_logs.s3.enabled" value: "%s"}`, "false", "true"},
		{"target_group", attribute("TCP", "deregistration_delay.timeout_seconds"), "3600", "3601"},
		{"target_group", attribute("TCP", "stickiness.type"), "source_ip", "lb_cookie"},
		{"target_group", attribute("HTTP", "slow_start.duration_seconds"), "0", "29"},
		{"target_group", attribute("HTTP", "load_balancing.algorithm.anomaly_mitigation"), "off", "on"},
		{"deployment", `rest_api {policy: "%s"} resources {resource_methods {key: "GET" value {
			method_integration {credentials: "arn:aws:iam::*:user/*"}}}}`, "", "{}"},
		{"deployment", `rest_api {policy: "{}"} resources {resource_methods {key: "GET" value {
			method_integration {credentials: "arn:aws:iam::%s"}}}}`, "123456789012:role/api", "*:user/*"},
		{"model", `name: "%s"`, "Pet2", "a-b"},
		{"resource", backend, "https://example.com:1024/{id}", "https://example.com:1023/{id}"},
		{"resource", backend, "https://example.com/a?next=http://b", "https://example.com//a"},
		{"resource", backend, "http://example.com:443", "http://example.com:65536"},
		{"resource", backend, "http://127.0.0.1:9", "http://example.com:9"},
		{"resource", link, "${stageVariables.link}", "abc123"},
		{"acm_certificate", `detail {domain_name: "%s.com"}`, long(60), long(61)},
		{"acm_certificate", `detail {key_algorithm: "%s"}`, "RSA_2048", "RSA_4096"},
		{"function", `configuration {runtime: "%s"}`, "nodejs22.x", "nodejs22"},
		{"function", `configuration {runtime: "%s"}`, "python3.9", "python3.7"},
		{"function", function(`package_type: "%s"`), "Zip", "Image"},
		{"function", function(`architectures: "%s"`), "arm64", "amd64"},
		{"function", function(`logging_config {log_format: "%s" system_log_level: "INFO"}`), "JSON", "Text"},
		{"function", function("") + ` settings {url {cors {allow_methods: "%s"}}}`, "DELETE", "OPTIONS"},
		{"layer_version", `compatible_runtimes: "%s"`, "nodejs12.x", "node"},
		{"resource", `resource_methods {key: "GET" value {request_parameters {entries {key: "method.request.path.id"}}
			method_integration {cache_key_parameters {values: "method.request.path.%s"}}}}`, "id", "name"},
		{"resource", `resource_methods {key: "GET" value {method_integration {uri: "http://example.com:%s/"}}}`, "80", "81"},
		{"resource", `resource_methods {key: "GET" value {method_integration {uri: "http://%s:81/"}}}`, "localhost", "example.com"},
		{"security_group", `rules {ip_protocol: "icmp" from_port: -1 to_port: %s}`, "-1", "0"},
		{"vpn_gateway", `amazon_side_asn: %s`, "64512", "100"},
		{"volume", `volume_type: "gp3" size: 8 iops: %s`, "3000", "100"},
		{"hosted_zone", `name: "corp." private: %s`, "true", "false"},
		{"resolver_rule", `rule {name: "%s"}`, "1 example-com", "example.com"},
		{"resolver_endpoint", `endpoint {name: "%s"}`, "", "53"},
	} {
		for value, want := range map[string]int{c.good: 0, c.bad: 1} {
			r := record(t, c.kind, fmt.Sprintf(c.text, value))
			if got := validity.OfRecord(state.New().View(), r); len(got) != want {
				t.Errorf("%v: got the violations %v, want %d", r, got, want)
			}
		}
	}
}

func TestExistingLink(t *testing.T) {
	const integration = `method_integration {connection_type: "VPC_LINK" connection_id: "it"}`
	method := record(t, "resource", `resource_methods {key: "GET" value {`+integration+`}}`)
	for _, kind := range []string{"vpc_link", "vpc_link_v2"} {
		cluster := servicetest.NewCluster()
		cluster.Put(t, record(t, kind, ""))
		if got := validity.OfRecord(cluster.StaleView(), method); len(got) != 0 {
			t.Errorf("%s: got the violations %v, want none", kind, got)
		}
	}
}

func TestRequests(t *testing.T) {
	for _, c := range []struct {
		request         proto.Message
		text, good, bad string
	}{
		{&lambdav1.CreateFunctionRequest{}, `environment {variables {key: "%s"}}`, "TABLE_NAME", "table-name"},
		{&lambdav1.AddPermissionRequest{}, `action: "lambda:*" source_arn: "arn:aws:execute-api:%s:123456789012:*"`, "us-gov-west-1", "*"},
		{&acmv1.RequestCertificateRequest{}, `domain_validation_options {domain_name: "a.example.com" validation_domain: "%s"}`, "example.com", "ample.com"},
		{&elbv2v1.CreateRuleRequest{}, `conditions {values: "/a" %s}`, "", `path_pattern_config {values: "/b"}`},
		{&ec2v1.AssignPrivateIpAddressesRequest{}, `private_ip_addresses: "10.0.0.9" %s`, "", "secondary_private_ip_address_count: 1"},
	} {
		for value, want := range map[string]int{c.good: 0, c.bad: 1} {
			if err := prototext.Unmarshal(fmt.Appendf(nil, c.text, value), c.request); err != nil {
				t.Fatal(err)
			}
			if got := validity.OfWrite(state.New().View(), c.request, nil); len(got) != want {
				t.Errorf("%v: got the violations %v, want %d", c.request, got, want)
			}
		}
	}
}

func TestLogBucket(t *testing.T) {
	const (
		current  = `{"Service": "logdelivery.elasticloadbalancing.amazonaws.com"}`
		delivery = `{"Service": "delivery.logs.amazonaws.com"}, "Condition": {"StringEquals": {"s3:x-amz-acl": "bucket-owner-full-control"}}`
	)
	for _, c := range []struct {
		kind, region, principal, prefix string
		want                            int
	}{
		{"application", "us-west-2", current, "shop", 0},
		{"application", "us-west-2", `{"AWS": "arn:aws:iam::797873946194:root"}`, "shop", 0},
		{"network", "us-west-2", delivery, "shop", 0},
		{"network", "us-west-2", current, "shop", 1},
		{"application", "us-west-2", `{"AWS": "123456789012"}`, "shop", 1},
		{"application", "us-west-2", current, "other", 1},
		{"application", "eu-west-1", current, "shop", 1},
	} {
		document := `{"Statement": {"Effect": "Allow", "Action": "s3:PutObject",
			"Resource": "arn:aws:s3:::logs/shop/AWSLogs/123456789012/*", "Principal": ` + c.principal + `}}`
		bucket := record(t, "bucket", fmt.Sprintf(`region: %q settings {key: "BucketPolicy" value: %q}`, c.region, document))
		bucket.Key = state.Key{Type: statev1.Type_TYPE_BUCKET, ID: "logs"}.Proto()
		cluster := servicetest.NewCluster()
		cluster.Put(t, bucket)
		r := record(t, "load_balancer", fmt.Sprintf(`balancer {type: %q}`, c.kind))
		r.GetLoadBalancer().Attributes = map[string]string{
			"access_logs.s3.enabled": "true", "access_logs.s3.bucket": "logs", "access_logs.s3.prefix": c.prefix,
		}
		if got := validity.OfRecord(cluster.StaleView(), r); len(got) != c.want {
			t.Errorf("%+v: got the violations %v, want %d", c, got, c.want)
		}
	}
}

func TestOnlyServedDeploymentsNeedRepair(t *testing.T) {
	deployment := record(t, "deployment", `rest_api {policy: "{}"} resources {resource_methods {key: "GET" value {
		method_integration {credentials: "arn:aws:iam::*:user/*"}}}}`)
	deployment.Key.Id = "api/d1"
	for text, want := range map[string]int{
		`deployment_id: "d1"`: 1,
		`deployment_id: "d2"`: 0,
		`deployment_id: "d2" canary_settings {deployment_id: "d1"}`: 1,
	} {
		stage := record(t, "stage", text)
		stage.Key.Id = "api/prod"
		cluster := servicetest.NewCluster()
		cluster.Put(t, deployment, stage)
		if got := validity.OfRecord(cluster.StaleView(), deployment); len(got) != want {
			t.Errorf("%s: got the violations %v, want %d", text, got, want)
		}
	}
}
