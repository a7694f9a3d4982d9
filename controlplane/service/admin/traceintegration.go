package admin

import (
	"strings"

	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/model/functionaccess"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/permission"
	"github.com/posternhq/postern/internal/aws/lambda"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// followIntegration adds to p the hops behind an API. d is the decision that has let the request pass. The backend is
// never called, so a hop is unchecked unless the configuration decides it.
func (t *trace) followIntegration(p *adminv1.ConnectionPath, d *edgev1.Decision) error {
	api := t.view.Find(statev1.Type_TYPE_REST_API, "", d.GetApiId())
	if api == nil || d.GetResourcePath() == "" {
		return nil
	}
	if !t.admin.mayUse(t.caller, api) {
		addUnchecked(p, hopIntegration, "", "only the API's account can follow the request further")
		return nil
	}
	k := api.GetKey()
	if t.addMethodSettings(p, k, d); !p.GetReached() {
		return nil
	}
	in, variables := t.deployedIntegration(k, d)
	stage := functionaccess.Stage{Variables: variables}
	function, isFunction := stage.Function(in.GetUri())
	switch {
	case in.GetConnectionType() == "VPC_LINK":
		return t.followLink(p, d)
	case in.GetType() == mapping.Mock && len(in.GetRequestTemplates().GetEntries()) == 0:
		addUnchecked(p, hopIntegration, mapping.Mock,
			"has no request template, so it returns 500 unless the request's body gives a statusCode")
	case in.GetType() == mapping.Mock:
		addHops(p, reach.Hop{Kind: hopIntegration, Subject: mapping.Mock, Passes: true, Detail: "responds without a backend"})
	case in.GetType() == mapping.HTTP || in.GetType() == mapping.HTTPProxy:
		addUnchecked(p, hopIntegration, in.GetType(), "calls "+in.GetUri()+", which was not contacted")
	case isFunction:
		t.addFunction(p, k, function)
	case !permission.UsesCaller(in.GetCredentials()) && !t.gatewayMayAssume(k, in.GetCredentials()):
		addHops(p, reach.Hop{
			Kind:    hopIntegration,
			Subject: in.GetCredentials(),
			Detail:  "500: the role must exist and trust apigateway.amazonaws.com, without a condition on aws:SourceAccount or aws:SourceArn",
		})
	default:
		addUnchecked(p, hopIntegration, in.GetCredentials(), "whether the policies allow the call to the service depends on the mapped request")
	}
	return nil
}

// gatewayMayAssume reports whether API Gateway can assume a role for an API.
func (t *trace) gatewayMayAssume(api *statev1.Key, arn string) bool {
	role := identity.ServiceRole{
		Service:     "apigateway.amazonaws.com",
		Session:     "BackplaneAssumeRoleSession",
		Account:     api.GetAccount(),
		Region:      api.GetRegion(),
		ARN:         arn,
		OmitsSource: true,
	}
	return role.Assume(t.view, t.admin.cfg.Now()) != nil
}

// addFunction adds the hop of a Lambda function that API Gateway may invoke.
func (t *trace) addFunction(p *adminv1.ConnectionPath, api *statev1.Key, arn string) {
	name, qualifier := lambda.Split(arn)
	if _, registered := lambda.CompileEndpoints(t.view.Settings().GetFunctions()).Find(arn); registered {
		addUnchecked(p, hopIntegration, name, "runs on a server that was registered for it, which was not contacted")
		return
	}
	key := state.Key{Type: statev1.Type_TYPE_FUNCTION, Account: api.GetAccount(), Region: api.GetRegion(), ID: name}
	if parts := strings.SplitN(arn, ":", 6); len(parts) == 6 {
		key.Region = parts[3]
		key.Account = parts[4]
	}
	root := t.view.Get(key)
	if key.Account != api.GetAccount() && (root == nil || !t.admin.mayUse(t.caller, root)) {
		addUnchecked(p, hopIntegration, name, "is a function of account "+key.Account)
		return
	}
	hop := reach.Hop{Kind: hopIntegration, Subject: name}
	version := execution.Version(t.view, root, qualifier)
	reserved := root.GetFunction().GetReservedConcurrency()
	_, roleErr := execution.Role(t.view, key.Account, key.Region, version.GetFunction().GetConfiguration().GetRole())
	switch {
	case version == nil:
		hop.Detail = "500: the function " + arn + " does not exist. Deploy it, or run it with postern function serve"
	case reserved == 0 && root.GetFunction().ReservedConcurrency != nil:
		hop.Detail = "500: the function's reserved concurrency is 0"
	case roleErr != nil:
		hop.Detail = roleErr.Error()
		hop = reach.Lenient(t.view, hop)
	default:
		hop.Passes = true
		hop.Detail = "is deployed, and API Gateway can invoke it"
	}
	addHops(p, hop)
}
