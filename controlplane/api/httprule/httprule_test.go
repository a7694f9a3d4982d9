package httprule

import (
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

func TestOf(t *testing.T) {
	service := apigatewayv1.File_postern_apigateway_v1_apigateway_proto.Services().Get(0)
	for name, want := range map[string]struct {
		rule    Rule // without its path
		request protoreflect.ProtoMessage
		path    string
	}{
		"GetRestApi":    {Rule{Method: "GET"}, &apigatewayv1.GetRestApiRequest{RestApiId: "a"}, "/restapis/a"},
		"TagResource":   {Rule{Method: "PUT", Body: "*"}, &apigatewayv1.TagResourceRequest{ResourceArn: "arn:/a/b"}, "/tags/arn:/a/b"},
		"ImportRestApi": {Rule{Method: "POST", Query: "mode=import", Body: "body"}, &apigatewayv1.ImportRestApiRequest{}, "/restapis"},
	} {
		got := Of(service.Methods().ByName(protoreflect.Name(name)))
		if got.Method != want.rule.Method || got.Query != want.rule.Query || got.Body != want.rule.Body || got.PathFor(want.request.ProtoReflect()) != want.path {
			t.Errorf("%s: %+v, path %s", name, got, got.PathFor(want.request.ProtoReflect()))
		}
	}
}
