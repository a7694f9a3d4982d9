package console

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/partition"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// apiPage is the data for the page of one API. The page shows every step from creating a VPC endpoint to
// calling the API.
type apiPage struct {
	*apigatewayv1.RestApi
	Private bool
	as      user
	VPCs    []vpc
	// Endpoint is a VPC endpoint that serves the API, or "" if there is none.
	Endpoint  string
	Methods   []method
	Resources []*apigatewayv1.Resource
	// Authorizers lists the authorizers that the user can choose for a method.
	Authorizers []option
	Stages      []*apigatewayv1.Stage
	// Stage is the stage whose policy the page compares with the saved policy, or "" if there is none.
	Stage string
	// Chosen is true if the user selected Stage explicitly.
	Chosen bool
	// Host is the host name in the API's URLs.
	Host string
	// LivePolicy is the resource policy that the stage serves.
	LivePolicy string
	// Undeployed lists the other changes that the stage does not serve yet.
	Undeployed []string
	Policy     policyPanel
	Call       callPanel
	OnAWS      awsWarnings

	CreateMethods                  []form
	CreateResource, Deploy, Delete form
	DeleteResource, DeleteStage    form
	Associations                   associationPanel
}

// method is a row of the table of methods.
type method struct {
	Path string
	*apigatewayv1.Method
	Delete form
}

// api shows one API.
func (v *visit) api() error {
	id := v.r.PathValue("api")
	found, err := v.gateway.GetRestApi(v.ctx, &apigatewayv1.GetRestApiRequest{RestApiId: id})
	if err != nil {
		return err
	}
	here := Prefix + "apis/" + id
	if stage := v.r.FormValue("stage"); stage != "" {
		here += "?" + url.Values{"stage": {stage}}.Encode()
	}
	page := apiPage{RestApi: found, Private: isPrivate(found), as: v.User}
	page.VPCs, err = v.vpcs(here + "#endpoint")
	if err = v.without(err); err != nil {
		return err
	}
	for _, vpc := range page.VPCs {
		for _, e := range vpc.Endpoints {
			page.Endpoint = cmp.Or(page.Endpoint, e.GetVpcEndpointId())
		}
	}
	if page.Resources, err = v.resources(id); err != nil {
		return err
	}
	for _, r := range page.Resources {
		for _, name := range slices.Sorted(maps.Keys(r.GetResourceMethods())) {
			remove := page.remove("delete-method", here, hidden("resource_id", r.GetId()), hidden("http_method", name))
			page.Methods = append(page.Methods, method{r.GetPath(), r.GetResourceMethods()[name], remove})
		}
	}
	stages, err := v.gateway.GetStages(v.ctx, &apigatewayv1.GetStagesRequest{RestApiId: id})
	if err != nil {
		return err
	}
	page.Stages = stages.GetItem()
	slices.SortFunc(page.Stages, func(a, b *apigatewayv1.Stage) int { return strings.Compare(a.GetStageName(), b.GetStageName()) })
	for _, s := range page.Stages {
		if chosen := s.GetStageName() == v.r.FormValue("stage"); chosen || page.Stage == "" {
			page.Stage, page.Chosen = s.GetStageName(), chosen
		}
	}
	page.Host = id + "." + partition.APIDomain(v.User.Region)
	if page.Stage != "" {
		// Export the stage before calling Undeployed below. The export returns the deployed policy, and
		// also checks that the user may read the stage. Undeployed checks no permissions.
		if page.LivePolicy, err = v.livePolicy(id, page.Stage); err != nil {
			return err
		}
		if page.Undeployed, err = v.cfg.Undeployed(v.ctx, v.User.Account, v.User.Region, id, page.Stage); err != nil {
			return err
		}
	}
	if page.Policy, err = v.policyOf(page, here); err != nil {
		return err
	}
	if page.OnAWS, err = v.warningsAbout(id); err != nil {
		return err
	}
	page.Associations = v.associationsOf(found, page.VPCs, here)
	page.Call = v.callOf(page)
	authorizers, err := v.gateway.GetAuthorizers(v.ctx, &apigatewayv1.GetAuthorizersRequest{RestApiId: id, Limit: mostListed})
	if err != nil {
		return err
	}
	for _, a := range authorizers.GetItem() {
		page.Authorizers = append(page.Authorizers, option{Value: a.GetId(), Label: a.GetName() + " · " + a.GetType()})
	}
	page.forms(here, v.function())
	return v.show("api", frame{
		Title: cmp.Or(found.GetName(), id),
		Live:  "rest-api resource authorizer model request-validator gateway-response stage deployment vpc-endpoint vpc subnet",
		Every: page.Associations.Every,
		Data:  page,
	})
}

func isPrivate(a *apigatewayv1.RestApi) bool {
	return slices.Contains(a.GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE")
}

// resources returns the resources of an API with their methods, sorted by path.
func (v *visit) resources(api string) ([]*apigatewayv1.Resource, error) {
	all, err := pages(func(position *string) ([]*apigatewayv1.Resource, string, error) {
		answer, err := v.gateway.GetResources(v.ctx, &apigatewayv1.GetResourcesRequest{
			RestApiId: api,
			Embed:     []string{"methods"},
			Limit:     mostListed,
			Position:  position,
		})
		return answer.GetItem(), answer.GetPosition(), err
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(all, func(a, b *apigatewayv1.Resource) int { return strings.Compare(a.GetPath(), b.GetPath()) })
	return all, nil
}

func (p *apiPage) forms(here, function string) {
	id := p.GetId()
	var paths []option
	for _, r := range p.Resources {
		paths = append(paths, option{Value: r.GetId(), Label: r.GetPath()})
	}
	p.CreateResource = form{
		As:         p.as,
		Operations: []string{"apigateway create-resource"}, Submit: "Create resource", Next: here + "#resources",
		Fields: []field{
			hidden("rest_api_id", id),
			{Name: "parent_id", Label: "Below", Kind: "choice", Options: paths},
			{Name: "path_part", Label: "Resource name", Hint: "One part of the path, such as pets, {id} or {proxy+}", Required: true},
		},
	}
	p.CreateMethods = []form{
		p.createMethod(here, "MOCK", "that answers by itself", hidden(
			"2:request_templates.application/json", `{"statusCode": 200}`,
		), hidden("status_code", "200"),
			field{Name: "4:response_templates.application/json", Label: "Answer", Kind: "area", Value: `{"message": "hello"}`}),
		p.createMethod(here, "HTTP_PROXY", "that calls an HTTP backend", hidden("2:http_method", "ANY"),
			field{Name: "uri", Label: "Endpoint URL", Value: "http://127.0.0.1:8080/", Required: true}),
		p.createMethod(here, "AWS_PROXY", "that calls a Lambda function", hidden("2:http_method", "POST"),
			field{Name: "uri", Label: "Lambda function", Value: function, Required: true}),
	}
	var stages []string
	for _, s := range p.Stages {
		stages = append(stages, s.GetStageName())
	}
	p.Deploy = form{
		As:         p.as,
		Operations: []string{"apigateway create-deployment"}, Submit: "Deploy", Next: here + "#stages",
		Fields: []field{
			hidden("rest_api_id", id),
			{
				Name:     "stage_name",
				Label:    "Stage",
				Hint:     "An existing stage, or the name of a [New Stage]",
				Value:    cmp.Or(p.Stage, "test"),
				Options:  options(stages...),
				Required: true,
			},
			{Name: "description", Label: "Deployment description"},
		},
	}
	p.DeleteResource = p.remove("delete-resource", here, field{
		Name:    "resource_id",
		Label:   "Resource, with those below it",
		Kind:    "choice",
		Options: p.Removable(),
	})
	p.DeleteStage = p.remove("delete-stage", here, field{Name: "stage_name", Label: "Stage", Kind: "choice", Options: options(stages...)})
	p.Delete = form{
		As:         p.as,
		Operations: []string{"apigateway delete-rest-api"},
		Submit:     "Delete API",
		Next:       Prefix,
		Danger:     true,
		Fields:     []field{hidden("rest_api_id", id)},
	}
}

// remove returns the form that deletes a part of the API.
func (p *apiPage) remove(command, here string, which ...field) form {
	return form{
		As: p.as, Operations: []string{"apigateway " + command}, Submit: "Delete", Next: here, Danger: true,
		Fields: append([]field{hidden("rest_api_id", p.GetId())}, which...),
	}
}

// Removable returns the resources that can be deleted, which is all except the root.
func (p apiPage) Removable() (all []option) {
	for _, r := range p.Resources {
		if r.GetPath() != "/" {
			all = append(all, option{Value: r.GetId(), Label: r.GetPath()})
		}
	}
	return all
}

// usual maps each integration type to the HTTP method that it is most often used with.
var usual = map[string]string{"MOCK": "GET", "HTTP_PROXY": "ANY", "AWS_PROXY": "POST"}

// createMethod returns the form that creates a method with the given integration type. For a MOCK
// integration, the form also creates the responses.
func (p *apiPage) createMethod(here, integration, title string, more ...field) form {
	f := form{
		As: p.as, Title: "Create a method " + title, Operations: []string{"apigateway put-method", "apigateway put-integration"},
		Submit: "Create method", Next: here + "#resources",
	}
	if integration == "MOCK" {
		f.Operations = append(f.Operations, "apigateway put-method-response", "apigateway put-integration-response")
	}
	var paths []option
	for _, r := range p.Resources {
		paths = append(paths, option{Value: r.GetId(), Label: r.GetPath()})
	}
	verbs := options("GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS", "ANY")
	for i := range verbs {
		verbs[i].Chosen = verbs[i].Value == usual[integration]
	}
	if len(p.Authorizers) > 0 {
		more = append([]field{{
			Name:    "authorizer_id",
			Label:   "Authorizer",
			Kind:    "choice",
			Options: append([]option{{Label: "none"}}, p.Authorizers...),
			Hint:    "For the authorizations CUSTOM and COGNITO_USER_POOLS",
		}}, more...)
	}
	f.Fields = append([]field{
		hidden("rest_api_id", p.GetId()), hidden("2:type", integration),
		{Name: "resource_id", Label: "Resource", Kind: "choice", Options: paths},
		{Name: "1:http_method 2:resource_method 3:http_method 4:http_method", Label: "Method type", Kind: "choice", Options: verbs},
		{
			Name:    "authorization_type",
			Label:   "Authorization",
			Kind:    "choice",
			Options: options("NONE", "AWS_IAM", "CUSTOM", "COGNITO_USER_POOLS"),
		},
		{Name: "api_key_required", Label: "API key required", Kind: "check", Value: "false"},
	}, more...)
	return f
}

// Missing returns the first setup step that must be completed before the API can be called, or "" if there
// is none.
func (p apiPage) Missing() string {
	switch {
	case p.Private && p.Endpoint == "":
		return "endpoint"
	case len(p.Methods) == 0:
		return "resources"
	case p.Private && p.Policy.Saved == "":
		return "policy"
	case p.Stage == "" || p.Policy.Saved != p.Policy.Live || len(p.Undeployed) > 0:
		return "stages"
	}
	return ""
}

// Integration describes the backend of a method.
func (m method) Integration() string {
	i := m.GetMethodIntegration()
	return strings.TrimSpace(cmp.Or(i.GetType(), "none") + " " + i.GetUri())
}
