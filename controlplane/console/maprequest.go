package console

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

const (
	// maxMapDomains limits the custom domain names whose mappings are read, because each costs a call.
	maxMapDomains = 25
	// maxTriedNames limits the host names that are tried for one caller and one API.
	maxTriedNames = 5
)

// mapRequest is the request to an API that the map follows.
type mapRequest struct {
	api *apigatewayv1.RestApi
	// stage is empty if the API has no stage. method is a verb and a resource path, such as "GET /pets/{id}".
	stage, method string
	// stages and methods list the choices.
	stages, methods []string
	// names lists the ways to address the stage, beginning with the API's default name.
	names []stageName
	// signer is the name or ARN of the role or user that signs the request, or "".
	signer string
}

// stageName is a host name, and the path that leads to a stage under that name.
type stageName struct{ host, base string }

// domainMapping is a base path mapping of a custom domain name.
type domainMapping struct {
	host string
	*apigatewayv1.BasePathMapping
}

// domainMappings returns the mappings of the first custom domain names, other than wildcards.
func (v *visit) domainMappings() ([]domainMapping, error) {
	answer, err := v.gateway.GetDomainNames(v.ctx, &apigatewayv1.GetDomainNamesRequest{Limit: new(int32(maxMapDomains))})
	if err != nil {
		return nil, v.without(err)
	}
	domains := slices.DeleteFunc(answer.GetItem(), func(d *apigatewayv1.DomainName) bool { return strings.HasPrefix(d.GetDomainName(), "*") })
	found := make([]*apigatewayv1.GetBasePathMappingsResponse, len(domains))
	var calls []func() error
	for i, d := range domains {
		calls = append(calls, storing(&found[i], func() (*apigatewayv1.GetBasePathMappingsResponse, error) {
			return v.gateway.GetBasePathMappings(v.ctx, &apigatewayv1.GetBasePathMappingsRequest{
				DomainName:   d.GetDomainName(),
				DomainNameId: d.DomainNameId,
				Limit:        mostListed,
			})
		}))
	}
	if err := v.gather(calls...); err != nil {
		return nil, err
	}
	var all []domainMapping
	for i, d := range domains {
		for _, m := range found[i].GetItem() {
			all = append(all, domainMapping{d.GetDomainName(), m})
		}
	}
	return all, nil
}

// chooseRequest returns a request to a deployed method of an API. If the given stage or method is not deployed, it
// chooses the first stage, and prefers a GET method.
func (v *visit) chooseRequest(api *apigatewayv1.RestApi, stage, method string, mappings []domainMapping) (*mapRequest, error) {
	r := &mapRequest{api: api}
	answer, err := v.gateway.GetStages(v.ctx, &apigatewayv1.GetStagesRequest{RestApiId: api.GetId()})
	if err != nil {
		return nil, err
	}
	deployments := map[string]string{}
	for _, s := range answer.GetItem() {
		deployments[s.GetStageName()] = s.GetDeploymentId()
	}
	if len(deployments) == 0 {
		return r, nil
	}
	r.stages = slices.Sorted(maps.Keys(deployments))
	r.stage = r.stages[max(0, slices.Index(r.stages, stage))]
	deployment, err := v.gateway.GetDeployment(v.ctx, &apigatewayv1.GetDeploymentRequest{
		RestApiId:    api.GetId(),
		DeploymentId: deployments[r.stage],
		Embed:        []string{"apisummary"},
	})
	if err != nil {
		return nil, err
	}
	summary := deployment.GetApiSummary()
	for _, path := range slices.Sorted(maps.Keys(summary)) {
		for _, verb := range slices.Sorted(maps.Keys(summary[path].GetEntries())) {
			r.methods = append(r.methods, verb+" "+path)
		}
	}
	r.method = "GET /"
	if len(r.methods) > 0 {
		i := slices.Index(r.methods, method)
		if i < 0 {
			i = slices.IndexFunc(r.methods, func(m string) bool { return strings.HasPrefix(m, "GET ") || strings.HasPrefix(m, "ANY ") })
		}
		r.method = r.methods[max(0, i)]
	}
	r.addNames(partition.APIDomain(v.User.Region), mappings)
	return r, nil
}

// addNames lists the API's default name, its custom domain names, and the aliases of its associated endpoints.
func (r *mapRequest) addNames(domain string, mappings []domainMapping) {
	id := r.api.GetId()
	r.names = []stageName{{id + "." + domain, "/" + r.stage}}
	for _, m := range mappings {
		if m.GetRestApiId() != id || m.GetStage() != "" && m.GetStage() != r.stage {
			continue
		}
		name := stageName{host: m.host}
		if base := m.GetBasePath(); base != "" && base != "(none)" {
			name.base = "/" + base
		}
		if m.GetStage() == "" {
			name.base += "/" + r.stage
		}
		r.names = append(r.names, name)
	}
	for _, endpoint := range r.api.GetEndpointConfiguration().GetVpcEndpointIds() {
		r.names = append(r.names, stageName{id + "-" + endpoint + "." + domain, "/" + r.stage})
	}
}

var pathParameter = pattern.Lazy(`\{[^}]*\}`)

// traceRequest explains the request from a caller. If host is one of the request's names, only that name is used.
// Otherwise the result is that of the first name that works, or of the name that gets furthest.
func (v *visit) traceRequest(r *mapRequest, caller, host string) (*mapTrace, error) {
	if r.stage == "" {
		return &mapTrace{Verdict: verdictUndeployed}, nil
	}
	names := r.names[:min(len(r.names), maxTriedNames)]
	if i := slices.IndexFunc(r.names, func(n stageName) bool { return n.host == host }); i >= 0 {
		names = r.names[i : i+1]
	}
	verb, path, _ := strings.Cut(r.method, " ")
	if verb == "ANY" {
		verb = http.MethodGet
	}
	var best *mapTrace
	var firstErr error
	for _, name := range names {
		target := "https://" + name.host + name.base + pathParameter().ReplaceAllString(path, "1")
		answer, err := v.admin.ExplainConnection(v.ctx, &adminv1.ExplainConnectionRequest{
			Client: caller,
			Target: target,
			Method: verb,
			Signer: r.signer,
		})
		if err != nil {
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		t := judgePaths(r.api.GetId(), answer.GetPaths())
		t.Verb = verb
		t.URL = target
		if best == nil || t.betterThan(best) {
			best = t
		}
		if best.Verdict.admitted {
			break
		}
	}
	if best != nil {
		return best, nil
	}
	// A caller that cannot be traced, such as a VPC without subnets, is a result and not a failure of the page.
	if e := apierr.FromGRPC(firstErr); e.Kind != apierr.KindAccessDenied {
		return &mapTrace{Verdict: verdictUnchecked, Problem: e.Message}, nil
	}
	return nil, firstErr
}
