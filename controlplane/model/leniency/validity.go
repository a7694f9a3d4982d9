package leniency

import (
	"encoding/json"

	"github.com/posternhq/postern/controlplane/model/validity"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// InvalidSetting is the leniency of a resource that breaks a rule of package validity.
const InvalidSetting Kind = "invalid-setting"

// invalidSettings finds the resources that strict mode would not have accepted.
func invalidSettings(v *state.View, within scope) []Finding {
	var found []Finding
	for t := range validity.Types() {
		for r := range records(v, t, within) {
			for _, violation := range validity.OfRecord(v, r) {
				found = append(found, Finding{
					Kind:    InvalidSetting,
					Subject: state.KeyOf(r.GetKey()),
					Related: []string{violation.Resource},
					Message: violation.Warning(),
				})
			}
		}
	}
	return found
}

// inlineCode finds the functions of stacks that have inline code for a runtime which does not support it.
func inlineCode(v *state.View, within scope) []Finding {
	var found []Finding
	for r := range records(v, statev1.Type_TYPE_STACK_RESOURCE, within) {
		resource := r.GetStackResource()
		if resource.GetType() != "AWS::Lambda::Function" || resource.GetStatus() == "DELETE_COMPLETE" {
			continue
		}
		var properties struct{ Code struct{ ZipFile any } }
		err := json.Unmarshal([]byte(resource.GetState().GetProperties()), &properties)
		if err != nil || properties.Code.ZipFile == nil {
			continue
		}
		key := beside(r.GetKey(), statev1.Type_TYPE_FUNCTION, resource.GetState().GetPhysicalId())
		// The function has the actual runtime, even if the template takes it from a secret parameter.
		runtime := v.Get(key).GetFunction().GetConfiguration().GetRuntime()
		if violation := validity.OfInlineCode(key.ID, runtime); violation != nil && runtime != "" {
			found = append(found, Finding{Kind: InvalidSetting, Subject: key, Message: violation.Warning()})
		}
	}
	return found
}
