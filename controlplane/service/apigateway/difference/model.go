package difference

import (
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// derived matches the names generated for inline schemas, which have no name in the definition. A generated
// name is a hash of the schema's text, so it changes when the keys are reordered.
var derived = pattern.Lazy(`^MODEL[0-9a-f]{6,}$`)

// withOldNames renames the models in after whose names were generated from a hash of their schema. Each
// gets the name of the equivalent model in before, if there is one, so that a new hash alone is not
// reported as a change.
func withOldNames(before, after *statev1.Deployment) *statev1.Deployment {
	old := map[string]string{}
	for _, m := range before.GetModels() {
		if derived().MatchString(m.GetName()) {
			old[openapi.PlainSchema(m.GetSchema())] = m.GetName()
		}
	}
	names := map[string]string{}
	for _, m := range after.GetModels() {
		if name := old[openapi.PlainSchema(m.GetSchema())]; derived().MatchString(m.GetName()) && name != "" && name != m.GetName() {
			names[m.GetName()] = name
		}
	}
	if len(names) == 0 {
		return after
	}
	after = proto.CloneOf(after)
	rename := func(models map[string]string) {
		for kind, name := range models {
			if name := names[name]; name != "" {
				models[kind] = name
			}
		}
	}
	for _, m := range after.GetModels() {
		if name := names[m.GetName()]; name != "" {
			m.Name = &name
		}
	}
	for _, r := range after.GetResources() {
		for _, m := range r.GetResourceMethods() {
			rename(m.GetRequestModels().GetEntries())
			for _, response := range m.GetMethodResponses() {
				rename(response.GetResponseModels().GetEntries())
			}
		}
	}
	return after
}

func plainModel(m *apigatewayv1.Model) *apigatewayv1.Model {
	m = proto.CloneOf(m)
	m.Schema = new(openapi.PlainSchema(m.GetSchema()))
	return m
}
