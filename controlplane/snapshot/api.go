package snapshot

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/tlspolicy"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func apiResourceName(id string) string { return "api/" + id }

// updateAPIResource publishes to edges the settings of an API that take effect without a deployment: its endpoint type and its
// TLS settings.
func (b *Builder) updateAPIResource(k state.Key, r *statev1.Record) {
	types := r.GetRestApi().GetEndpointConfiguration().GetTypes().GetValues()
	was := b.Resource(apiResourceName(k.ID)) != nil
	switch is := len(types) > 0; {
	case is && !was:
		b.adjustRegionAPICount(k.Region, 1)
	case was && !is:
		b.adjustRegionAPICount(k.Region, -1)
	}
	if len(types) == 0 {
		b.SetResource(apiResourceName(k.ID), "", nil)
		return
	}
	b.SetResource(apiResourceName(k.ID), "", &edgev1.Api{
		Id: k.ID, Account: k.Account, Region: k.Region, EndpointType: types[0],
		SecurityPolicy: enhancedPolicyOrEmpty(r.GetRestApi().GetSecurityPolicy()),
		StrictAccess:   r.GetRestApi().GetEndpointAccessMode() == "STRICT",
	})
}

// enhancedPolicyOrEmpty returns a security policy, or "" if edges treat the policy like the default.
func enhancedPolicyOrEmpty(name string) string {
	if tlspolicy.Policy(name).Enhanced() {
		return name
	}
	return ""
}

func (b *Builder) updateStageResource(v *state.View, k state.Key, r *statev1.Record) {
	apiID, name, _ := strings.Cut(k.ID, "/")
	resource := apiResourceName(apiID) + "/stage/" + name
	m := buildStage(v, k, apiID, r.GetStage())
	delete(b.crossAccountStages, k)
	delete(b.ownFunctions, k)
	if m == nil || v.Get(state.Key{Type: statev1.Type_TYPE_REST_API, Account: k.Account, Region: k.Region, ID: apiID}) == nil {
		b.SetResource(resource, "", nil)
		return
	}
	if id := r.GetStage().GetClientCertificateId(); id != "" {
		m.ClientCertificate = b.decryptClientCertificate(v, state.Key{
			Type:    statev1.Type_TYPE_CLIENT_CERTIFICATE,
			Account: k.Account,
			Region:  k.Region,
			ID:      id,
		})
		if canary := m.GetCanary().GetStage(); canary != nil {
			canary.ClientCertificate = m.ClientCertificate
		}
	}
	b.attachFunctionPermissions(v, k, m)
	b.SetResource(resource, "", m)
}

// decryptClientCertificate returns a client certificate with its private key, or nil if there is none. The stages
// that use it need no rebuild later, because a certificate never changes and cannot be deleted while in
// use.
func (b *Builder) decryptClientCertificate(v *state.View, k state.Key) *edgev1.ClientCertificate {
	r := v.Get(k)
	if r == nil || b.cfg.Keyring == nil {
		return nil
	}
	m, err := identity.OpenClientCertificate(b.cfg.Keyring, r)
	if err != nil {
		b.cfg.Logger.Warn("can't decrypt the key of a client certificate; backends won't get it", "id", k.ID, "error", err)
		return nil
	}
	return m
}

// buildStage combines a stage's own settings, which take effect at once, with
// the content of its deployments. It returns nil if a deployment does not exist.
func buildStage(v *state.View, k state.Key, apiID string, s *apigatewayv1.Stage) *edgev1.Stage {
	if s == nil {
		return nil
	}
	m := stageFromDeployment(v, k, apiID, s.GetDeploymentId())
	if m == nil {
		return nil
	}
	own := func(m *edgev1.Stage, variables *awsv1.StringMap) {
		m.Name = s.GetStageName()
		m.Variables = variables
		m.MethodSettings = s.GetMethodSettings().GetEntries()
		m.AccessLogSettings, m.AuthorizerFlushes = s.GetAccessLogSettings(), s.GetAuthorizerFlushes()
	}
	cached := func(m *edgev1.Stage) {
		if s.GetCacheClusterEnabled() {
			m.CacheClusterSize, m.CacheFlushes = s.GetCacheClusterSize(), s.GetCacheFlushes()
		}
	}
	own(m, s.GetVariables())
	cached(m)
	if c := s.GetCanarySettings(); c != nil && c.GetDeploymentId() != "" {
		canary := stageFromDeployment(v, k, apiID, c.GetDeploymentId())
		if canary == nil {
			return nil
		}
		own(canary, mergeVariables(s.GetVariables(), c.GetStageVariableOverrides()))
		if c.GetUseStageCache() {
			cached(canary)
		}
		m.Canary = &edgev1.Canary{PercentTraffic: c.GetPercentTraffic(), Stage: canary}
	}
	return m
}

func mergeVariables(variables, by *awsv1.StringMap) *awsv1.StringMap {
	if len(by.GetEntries()) == 0 {
		return variables
	}
	merged := maps.Clone(variables.GetEntries())
	if merged == nil {
		merged = map[string]string{}
	}
	maps.Copy(merged, by.GetEntries())
	return &awsv1.StringMap{Entries: merged}
}

// stageFromDeployment returns the part of a stage that comes from its deployment, or nil
// if there is no such deployment. The result shares messages with the record.
func stageFromDeployment(v *state.View, k state.Key, apiID, deploymentID string) *edgev1.Stage {
	r := v.Get(state.Key{Type: statev1.Type_TYPE_DEPLOYMENT, Account: k.Account, Region: k.Region, ID: apiID + "/" + deploymentID})
	d := r.GetDeployment()
	if d == nil {
		return nil
	}
	m := &edgev1.Stage{
		ApiId: apiID, Account: k.Account, Region: k.Region, DeploymentId: deploymentID,
		DisableExecuteApiEndpoint: d.GetRestApi().GetDisableExecuteApiEndpoint(),
		Policy:                    d.GetRestApi().GetPolicy(),
		BinaryMediaTypes:          d.GetRestApi().GetBinaryMediaTypes(),
		KeysFromAuthorizers:       d.GetRestApi().GetApiKeySource() == "AUTHORIZER",
		RequestValidators:         slices.SortedFunc(slices.Values(d.GetRequestValidators()), compareByID[*apigatewayv1.RequestValidator]),
		Models:                    slices.SortedFunc(slices.Values(d.GetModels()), compareByID[*apigatewayv1.Model]),
		Authorizers:               slices.SortedFunc(slices.Values(d.GetAuthorizers()), compareByID[*apigatewayv1.Authorizer]),
		GatewayResponses: slices.SortedFunc(slices.Values(d.GetGatewayResponses()), func(a, b *apigatewayv1.GatewayResponse) int {
			return strings.Compare(a.GetResponseType(), b.GetResponseType())
		}),
	}
	if api := d.GetRestApi(); api != nil {
		m.MinimumCompressionSize = api.MinimumCompressionSize
	}
	for _, res := range d.GetResources() {
		for verb, method := range res.GetResourceMethods() {
			m.Routes = append(m.Routes, &edgev1.Route{ResourceId: res.GetId(), Path: res.GetPath(), HttpMethod: verb, Method: method})
		}
		if len(res.GetResourceMethods()) == 0 {
			// Add a route even for an API resource without methods, because such a resource still takes
			// part in path matching.
			m.Routes = append(m.Routes, &edgev1.Route{ResourceId: res.GetId(), Path: res.GetPath()})
		}
	}
	slices.SortFunc(m.Routes, func(a, b *edgev1.Route) int {
		return cmp.Or(strings.Compare(a.GetPath(), b.GetPath()), strings.Compare(a.GetHttpMethod(), b.GetHttpMethod()))
	})
	return m
}

func compareByID[T interface{ GetId() string }](a, b T) int {
	return strings.Compare(a.GetId(), b.GetId())
}
