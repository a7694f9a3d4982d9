package awshttp

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/aws/awsmodel"
)

// TestServedOperationsAreAWSs fails for an RPC that AWS has no operation for.
func TestServedOperationsAreAWSs(t *testing.T) {
	for _, row := range serviceSpecs {
		desc := row.file.Services().Get(0)
		known := awsmodel.ByID(row.id)
		methods := desc.Methods()
		for i := range methods.Len() {
			if name := string(methods.Get(i).Name()); !known.Has(name) {
				t.Errorf("%s has no %s", known.Name, name)
			}
		}
	}
}

// Every AWS operation that Postern lacks gets a response in its service's protocol.
func TestLackingOperationsAreNamed(t *testing.T) {
	g, err := New(Config{Conn: &services{}})
	if err != nil {
		t.Fatal(err)
	}
	const form = "application/x-www-form-urlencoded; charset=utf-8"
	for _, c := range []struct {
		name, service, method, path, body string
		header                            map[string]string
		contentType, want                 string
	}{
		{"ec2", "ec2", "POST", "/", "Action=DescribeSecurityGroupVpcAssociations&Version=2016-11-15", map[string]string{"Content-Type": form},
			"text/xml", "<Response><Errors><Error><Code>NotImplemented</Code><Message>Postern does not implement DescribeSecurityGroupVpcAssociations</Message>"},
		{"the other API Gateway", "apigateway", "POST", "/v2/apis", `{"name":"a","protocolType":"HTTP"}`, nil,
			"application/json", `{"message":"Postern does not implement CreateApi of AmazonApiGatewayV2; with --other-services missing=URL, Postern passes such requests on to a server that does"}`},
		{"route 53", "route53", "GET", "/2013-04-01/healthcheckcount", "", nil, "text/xml", "<Code>NotImplemented</Code><Message>Postern does not implement GetHealthCheckCount</Message>"},
		{"s3", "s3", "GET", "/bucket?list-type=2", "", nil,
			"application/xml", "<Error><Code>NotImplemented</Code><Message>Postern does not implement ListObjectsV2: it does not serve Amazon Simple Storage Service; with --other-services missing=URL, "},
		{"dynamodb", "dynamodb", "POST", "/", "{}", map[string]string{"X-Amz-Target": "DynamoDB_20120810.ListTables", "Content-Type": "application/x-amz-json-1.0"},
			"application/x-amz-json-1.0", `{"__type":"NotImplementedException","message":"Postern does not implement ListTables: it does not serve Amazon DynamoDB; with --other-services missing=URL, Postern passes such requests on to a server that does"}`},
		{"unsigned", "", "POST", "/", "{}", map[string]string{"X-Amz-Target": "Kinesis_20131202.ListStreams", "Content-Type": "application/x-amz-json-1.1"},
			"application/x-amz-json-1.1", `"message":"Postern does not implement ListStreams: it does not serve Amazon Kinesis; with --other-services missing=URL`},
		{"lambda", "lambda", "GET", "/2015-03-31/event-source-mappings", "", nil, "application/json", `{"Type":"Service","Message":"Postern does not implement ListEventSourceMappings"}`},
		{"eks", "eks", "GET", "/clusters", "", nil,
			"application/json", `{"message":"Postern does not implement ListClusters: it does not serve Amazon Elastic Kubernetes Service; with --other-services missing=URL`},
		{"sns", "sns", "POST", "/", "Action=ListTopics&Version=2010-03-31", map[string]string{"Content-Type": form},
			"text/xml", "<Code>NotImplemented</Code><Message>Postern does not implement ListTopics: it does not serve Amazon Simple Notification Service; with"},
		{"cloudwatch in CBOR", "monitoring", "POST", "/service/GraniteServiceVersion20100801/operation/ListMetrics", "\xa0", map[string]string{"Smithy-Protocol": "rpc-v2-cbor"},
			"application/cbor", "\x66__type\x77NotImplementedException"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := httptest.NewRequest(c.method, "http://127.0.0.1"+c.path, strings.NewReader(c.body))
			if c.service != "" {
				r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=123456789012/20260101/us-west-2/"+c.service+"/aws4_request, SignedHeaders=host, Signature=0")
			}
			for name, value := range c.header {
				r.Header.Set(name, value)
			}
			w := httptest.NewRecorder()
			g.ServeHTTP(w, r)
			if w.Code != http.StatusNotImplemented || !strings.HasPrefix(w.Header().Get("Content-Type"), c.contentType) || !strings.Contains(w.Body.String(), c.want) {
				t.Errorf("%d %s\n%s\nwant %s\n%s", w.Code, w.Header().Get("Content-Type"), w.Body, c.contentType, c.want)
			}
		})
	}
}
