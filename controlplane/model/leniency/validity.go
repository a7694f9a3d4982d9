package leniency

import (
	"github.com/posternhq/postern/controlplane/model/validity"
	"github.com/posternhq/postern/controlplane/state"
)

// InvalidSetting is the leniency of a resource that breaks a rule of package validity.
const InvalidSetting Kind = "invalid-setting"

// invalidSettings finds the resources that strict mode would not have accepted.
func invalidSettings(v *state.View, account string) []Finding {
	var found []Finding
	for t := range validity.Types() {
		for r := range records(v, t, account) {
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
