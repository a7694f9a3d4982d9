package cause

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/policy"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Admission returns the statements that allow a request, and the saved changes that are not yet deployed.
func (f Finder) Admission(d *edgev1.Decision) (causes []string) {
	if f.Account != "" {
		d = proto.CloneOf(d)
		withhold(f.View, d, f.Account)
	}
	for _, p := range d.GetPolicies() {
		if p.GetEffect() != policy.Allow.String() || p.GetStatement() < 0 {
			continue
		}
		statement := fmt.Sprint("Statement ", p.GetStatement())
		if p.GetSid() != "" {
			statement += fmt.Sprintf(" (%q)", p.GetSid())
		}
		causes = append(causes, fmt.Sprintf("%s of the %s allows it.", statement, strings.TrimSpace(p.GetKind()+" policy "+p.GetName())))
	}
	api := f.find(statev1.Type_TYPE_REST_API, d.GetApiId())
	if api == nil {
		return causes
	}
	deployed := f.child(api, statev1.Type_TYPE_DEPLOYMENT, d.GetDeploymentId()).GetDeployment()
	return append(causes, f.undeployed(d, api, deployed, true)...)
}
