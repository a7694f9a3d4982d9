package validity

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/dataplane/permission"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func checkMethods(c *checker, r *statev1.Record) {
	api, _, _ := strings.Cut(c.key.ID, "/")
	methods := r.GetResource().GetResourceMethods()
	for _, verb := range slices.Sorted(maps.Keys(methods)) {
		m := methods[verb]
		c.about("BadRequestException", fmt.Sprintf("%s %s of API %s", verb, r.GetResource().GetPath(), api), api)
		c.require(hasSupportedPort(m.GetMethodIntegration()),
			"Invalid HTTP endpoint specified for URI. The port must be 80, 443, or from 1024 to 65535")
		c.require(!doubleSlashInPath().MatchString(m.GetMethodIntegration().GetUri()),
			"Invalid HTTP endpoint specified for URI. The path must not contain a double slash")
		c.linkExists(m.GetMethodIntegration())
		for _, key := range m.GetMethodIntegration().GetCacheKeyParameters().GetValues() {
			_, declared := m.GetRequestParameters().GetEntries()[key]
			_, mapped := m.GetMethodIntegration().GetRequestParameters().GetEntries()[key]
			c.require(declared || mapped, "Invalid cache key parameter specified. Add %s to requestParameters", key)
		}
	}
}

// checkDeployment refuses the caller's credentials beside a resource policy (serverless/serverless issue 7194).
func checkDeployment(c *checker, r *statev1.Record) {
	if r.GetDeployment().GetRestApi().GetPolicy() == "" || c.isRetiredDeployment() {
		return
	}
	api, _, _ := strings.Cut(c.key.ID, "/")
	for _, resource := range r.GetDeployment().GetResources() {
		methods := resource.GetResourceMethods()
		for _, verb := range slices.Sorted(maps.Keys(methods)) {
			c.about("BadRequestException", fmt.Sprintf("%s %s of API %s", verb, resource.GetPath(), api), api)
			c.require(!permission.UsesCaller(methods[verb].GetMethodIntegration().GetCredentials()),
				"Caller provided credentials not allowed when resource policy is set. "+
					"Remove the integration's credentials; in SAM, set InvokeRole: NONE under Auth")
		}
	}
}

// isRetiredDeployment reports whether the deployment is stored, but no stage serves it. Such a deployment needs no repair.
func (c *checker) isRetiredDeployment() bool {
	api, id, _ := strings.Cut(c.key.ID, "/")
	for r := range c.view.List(statev1.Type_TYPE_STAGE, c.key.Account, c.key.Region, api+"/") {
		if stage := r.GetStage(); stage.GetDeploymentId() == id || stage.GetCanarySettings().GetDeploymentId() == id {
			return false
		}
	}
	return c.view.Get(c.key) != nil
}

// linkExists requires the VPC link that an integration names without a stage variable.
func (c *checker) linkExists(integration *apigatewayv1.Integration) {
	id := integration.GetConnectionId()
	if integration.GetConnectionType() != "VPC_LINK" || strings.Contains(id, "${") {
		return
	}
	link := reach.FindLink(c.view, c.key.Account, c.key.Region, id)
	c.require(link != nil, "the VPC link '%s' was not found in the API's account and region. Create the link first", id)
}

// httpAuthority matches the host and the port of an integration's URI, which is not a valid URL if it has placeholders.
var httpAuthority = pattern.Lazy(`^https?://([^/:?]+):([0-9]+)(?:[/?]|$)`)

var doubleSlashInPath = pattern.Lazy(`^https?://[^?#]*//`)

// hasSupportedPort reports whether API Gateway can connect to the port of an integration. A backend on this machine stands
// in for one with another address, so its port is not checked.
func hasSupportedPort(integration *apigatewayv1.Integration) bool {
	match := httpAuthority().FindStringSubmatch(integration.GetUri())
	if match == nil || integration.GetConnectionType() == "VPC_LINK" || match[1] == "localhost" || strings.HasPrefix(match[1], "127.") {
		return true
	}
	port, err := strconv.ParseUint(match[2], 10, 16)
	return err == nil && (port == 80 || port == 443 || port >= 1024)
}

var alphanumeric = pattern.Lazy(`^[a-zA-Z0-9]+$`)

// IsModelName reports whether API Gateway accepts a name for a model.
func IsModelName(name string) bool { return alphanumeric().MatchString(name) }

func checkModel(c *checker, r *statev1.Record) {
	api, _, _ := strings.Cut(c.key.ID, "/")
	c.about("BadRequestException", "Model "+r.GetModel().GetName()+" of API "+api, api)
	c.require(IsModelName(r.GetModel().GetName()), "Model name must be alphanumeric")
	c.require(len(r.GetModel().GetSchema()) <= 400<<10, "the schema can have at most 400 KB")
}
