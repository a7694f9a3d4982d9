package leniency

import (
	"slices"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/controlplane/state"
)

// These are the gaps in the checks of calls to AWS's services.
const (
	BucketCondition  Kind = "bucket-condition"
	FunctionResource Kind = "function-resource"
	FunctionRoute    Kind = "function-route"
)

func (g *gapSearch) bucketConditions() {
	text := g.record.GetBucket().GetSettings()["BucketPolicy"]
	if text == "" {
		return
	}
	if reason := serviceaccess.UnenforcedDenials(text); reason != "" {
		g.add(BucketCondition, "Postern does not fully enforce the policy of the bucket %s: %s.", g.key.ID, reason)
	}
}

func (g *gapSearch) functionRoutes() {
	vpc := g.record.GetFunction().GetConfiguration().GetVpcConfig()
	for _, from := range reach.FunctionInterfaces(g.view, g.record.GetKey(), vpc) {
		if reason := reach.WayOut(g.view, from, "", httpsPort).Unchecked; reason != "" {
			g.add(FunctionRoute, "Postern assumes that the function %s reaches the internet: %s.", g.key.ID, reason)
		}
	}
}

func undecidedCalls(v *state.View, account string) []Finding {
	return slices.DeleteFunc(observedCalls(v, account), func(f Finding) bool { return f.Kind != FunctionResource })
}
