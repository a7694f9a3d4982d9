package apigateway

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/dataplane/schema"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// refusedKeywords lists the schema keywords that API Gateway has been observed to reject in a model.
var refusedKeywords = []string{"discriminator", "example"}

// checkSchema validates the schema of a new or changed model, together with the models that it refers to.
// Unlike API Gateway's error, the returned error says what is wrong.
func (a *restAPI) checkSchema(m *apigatewayv1.Model) error {
	texts := a.schemas()
	texts[m.GetName()] = m.GetSchema()
	return checkSchema(schema.New(texts), m)
}

// schemas returns the schemas of the API's models by their names.
func (a *restAPI) schemas() map[string]string {
	texts := map[string]string{}
	for _, r := range a.children(statev1.Type_TYPE_MODEL) {
		texts[r.GetModel().GetName()] = r.GetModel().GetSchema()
	}
	return texts
}

func checkSchema(all *schema.Models, m *apigatewayv1.Model) error {
	refuse := func(fault string) error {
		return apierr.BadRequest("Invalid model specified: Validation Result: warnings : [], errors : [%s]", fault)
	}
	var mistake *schema.Error
	if errors.As(all.Valid(m.GetName()), &mistake) {
		fault := "Invalid model schema specified" + strings.TrimSuffix(markOf(m.GetSchema()), ".")
		if mistake.Reference {
			fault = "Model reference must be in canonical form"
		}
		return service.ErrorWithWarnings(refuse(fault), "schema: "+mistake.Error())
	}
	unknown := slices.DeleteFunc(schema.Unknown(m.GetSchema()), func(name string) bool { return !slices.Contains(refusedKeywords, name) })
	if len(unknown) > 0 {
		list, err := json.Marshal(unknown)
		if err != nil {
			return err
		}
		return service.ErrorWithWarnings(refuse("Invalid model schema specified. Unsupported keyword(s): "+string(list)),
			"schema: leave out "+strings.Join(unknown, ", "))
	}
	return nil
}
