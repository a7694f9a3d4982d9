package lambda

import (
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
)

// enforce handles the reasons why AWS would refuse a request about the named function or layer. Under the
// setting strict, it returns AWS's error for the first reason. Otherwise it returns a warning for each.
func enforce(v *state.View, name string, problems ...[]execution.Problem) (warnings []string, err error) {
	for _, p := range slices.Concat(problems...) {
		if !v.Settings().GetStrict() {
			warnings = append(warnings, p.Warning(name))
			continue
		}
		kind := apierr.KindInvalid
		switch p.Code {
		case execution.CodeAccessDenied:
			kind = apierr.KindAccessDenied
		case execution.CodeValidation:
			kind = apierr.KindValidation
		case execution.CodeTooLarge:
			kind = apierr.KindTooLarge
		}
		return nil, service.ErrorWithWarnings(apierr.New(kind, p.Code, "%s", p.Message), name+": "+p.Cause+". "+p.Fix)
	}
	return warnings, nil
}
