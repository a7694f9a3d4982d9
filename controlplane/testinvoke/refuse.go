package testinvoke

import (
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/internal/delivery"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Refuse validates a test invocation's parameters and body, and returns the error response if they are
// invalid, or else nil. It compiles the stage as an edge does. It implements service.TestInvoker.
func (t *Invoker) Refuse(invocation service.TestInvocation, stage *edgev1.Stage) *service.TestResult {
	method, err := methodOf(stage, invocation.Input.Method)
	if err != "" {
		return failure(500, "Internal server error", configuration+err)
	}
	if missing := method.Lacks(&invocation.Input); len(missing) > 0 {
		message := "Missing required request parameters: [" + strings.Join(missing, ", ") + "]"
		return failure(400, message, message)
	}
	contentType := strings.Join(invocation.Input.Header["Content-Type"], ",")
	switch model := method.Bodies.For(contentType); {
	case model == nil:
	case model.Err != nil:
		return failure(500, "Internal server error", configuration+model.Err.Error())
	default:
		if err := model.Model.Check(invocation.Input.Body); err != nil {
			return failure(400, "Invalid request body",
				"Request body does not match model schema for content type "+contentTypeOf(contentType)+": ["+err.Error()+"]")
		}
	}
	return nil
}

func contentTypeOf(given string) string {
	if given == "" {
		return "application/json"
	}
	return given
}

func failure(status int, message, why string) *service.TestResult {
	// Encoding a string cannot fail.
	text, _ := json.Marshal(message)
	return &service.TestResult{
		Status:  status,
		Header:  map[string][]string{"Content-Type": {"application/json"}},
		Body:    []byte(`{"message": ` + string(text) + `}`),
		Failure: why,
	}
}

// methodOf returns the compiled form of a stage's only method, or else a message that explains why there is
// none.
func methodOf(stage *edgev1.Stage, verb string) (*compile.Method, string) {
	api := &edgev1.Api{Id: stage.GetApiId(), Account: stage.GetAccount(), Region: stage.GetRegion(), EndpointType: "REGIONAL"}
	name := "api/" + api.GetId()
	var resources []delivery.Resource
	for name, m := range map[string]proto.Message{name: api, name + "/stage/" + stage.GetName(): stage} {
		body, err := proto.Marshal(m)
		if err != nil {
			return nil, err.Error()
		}
		resources = append(resources, delivery.Resource{Name: name, Body: body})
	}
	table, rejected := compile.Compile(nil, delivery.Update{Index: 1, Full: true, Changed: resources})
	if len(rejected) > 0 {
		return nil, rejected[0].Reason
	}
	r := stage.GetRoutes()[0]
	method, ok := table.API(api.GetId()).Stage(stage.GetName()).Router.Match(r.GetPath(), verb, &route.Params{})
	if !ok || method == nil {
		return nil, "the resource's path can't be routed"
	}
	return method, ""
}
