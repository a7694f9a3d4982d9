package access

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// API is a REST API with everything that its stages serve.
type API struct {
	ID, Label string
	Record    *statev1.Record
	IsPrivate bool
	stages    func() []*Stage
	// examine returns the results of all callers at each of the stages.
	examine func() ([]*StageResult, error)
}

// Stage is a stage of an API, with the requests and the names that a survey tries.
type Stage struct {
	API    *API
	Name   string
	Record *statev1.Record
	// arn ends with a slash.
	arn string
	// Deployments holds the stage's deployment, and that of its canary.
	Deployments []*Deployment
	// Requests holds one request for each method, and for each verb of a method ANY.
	Requests []Request
	// policyText holds the resource policies and the policies of the domain names, in lower case.
	policyText string
	// Names holds the stage's names in DNS, beginning with the default name.
	Names []Name
	// searches is shared by all stages of the survey.
	searches *sharedOpenings
}

func (s *Stage) String() string { return s.API.Label + "/" + s.Name }

// Deployment is a deployment that gets requests of a stage.
type Deployment struct {
	*statev1.Deployment
	ID      string
	Methods []DeployedMethod
	// policy is nil if the policy is unknown.
	policy *policy.Document
}

// DeployedMethod is a method with its settings in one deployment.
type DeployedMethod struct {
	Method
	*methodSettings
}

func (m DeployedMethod) requiresSignature() bool { return m.GetAuthorizationType() == "AWS_IAM" }

func (m DeployedMethod) hasAuthorizer() bool {
	return m.GetAuthorizationType() != "NONE" && !m.requiresSignature()
}

type methodSettings = apigatewayv1.Method

func (s *Survey) readAPIs() []*API {
	routes := sync.OnceValue(s.readRoutes)
	var apis []*API
	for _, r := range s.labels.resources[label.API] {
		types := r.Record.GetRestApi().GetEndpointConfiguration().GetTypes().GetValues()
		a := &API{ID: r.ID, Label: s.labels.of(r.ID), Record: r.Record, IsPrivate: slices.Contains(types, "PRIVATE")}
		a.stages = sync.OnceValue(func() []*Stage { return s.readStages(a, routes()[a.ID]) })
		a.examine = sync.OnceValues(func() ([]*StageResult, error) { return s.examineStages(a) })
		apis = append(apis, a)
	}
	sortBy(apis, func(a *API) string { return a.ID })
	return apis
}

// readRoutes returns the routes of all custom domain names, by the ID of their API.
func (s *Survey) readRoutes() map[string][]Route {
	routes := map[string][]Route{}
	for r := range s.View.All(statev1.Type_TYPE_DOMAIN_NAME) {
		if !s.IsVisible(r) {
			continue
		}
		domain := r.GetDomainName().GetDomain()
		for _, rule := range routing.ActiveRules(s.View, r) {
			routes[rule.API] = append(routes[rule.API], RouteOfRule(domain, rule))
		}
		for _, m := range routing.ActiveMappings(s.View, r) {
			routes[m.GetRestApiId()] = append(routes[m.GetRestApiId()], RouteOfMapping(domain, m))
		}
	}
	return routes
}

func (s *Survey) readStages(a *API, routes []Route) []*Stage {
	k := a.Record.GetKey()
	var stages []*Stage
	for r := range s.View.List(statev1.Type_TYPE_STAGE, k.GetAccount(), k.GetRegion(), a.ID+"/") {
		name := r.GetStage().GetStageName()
		one := &Stage{
			searches: &s.searches,
			API:      a,
			Name:     name,
			Record:   r,
			arn:      partition.ARN("execute-api", k.GetRegion(), k.GetAccount(), a.ID+"/"+name+"/"),
			Names:    Names(a.Record.GetRestApi(), name, k.GetRegion(), routes),
		}
		for i, n := range one.Names {
			one.Names[i].failsOver = n.IsCustom && s.records().failsOver(n.Host)
		}
		for _, id := range DeploymentsOf(r.GetStage()) {
			d := s.readDeployment(a, id)
			one.Deployments = append(one.Deployments, d)
			one.addRequests(s.View, d.Methods)
			one.policyText += strings.ToLower(d.GetRestApi().GetPolicy())
		}
		for _, d := range one.privateDomains() {
			one.policyText += strings.ToLower(d.policyText)
		}
		if len(s.methods) > 0 {
			one.Requests = slices.DeleteFunc(one.Requests, func(r Request) bool { return !slices.Contains(s.methods, r.Key()) })
		}
		stages = append(stages, one)
	}
	return stages
}

// DeploymentsOf returns the IDs of the deployments that get a stage's requests.
func DeploymentsOf(s *apigatewayv1.Stage) []string {
	ids := []string{s.GetDeploymentId()}
	if canary := s.GetCanarySettings(); canary.GetPercentTraffic() > 0 && canary.GetDeploymentId() != "" {
		ids = distinct.Append(ids, canary.GetDeploymentId())
	}
	return ids
}

func (s *Survey) readDeployment(a *API, id string) *Deployment {
	k := a.Record.GetKey()
	key := state.Key{Type: statev1.Type_TYPE_DEPLOYMENT, Account: k.GetAccount(), Region: k.GetRegion(), ID: a.ID + "/" + id}
	d := &Deployment{Deployment: s.View.Get(key).GetDeployment(), ID: id}
	for _, resource := range d.GetResources() {
		for verb, m := range resource.GetResourceMethods() {
			d.Methods = append(d.Methods, DeployedMethod{Method{verb, resource.GetPath()}, m})
		}
	}
	// A method with its own verb precedes ANY, which gets only the remaining verbs.
	sortBy(d.Methods, func(m DeployedMethod) string { return m.Path + " " + strings.Replace(m.Verb, "ANY", "~", 1) })
	text := d.GetRestApi().GetPolicy()
	if text == "" && !a.IsPrivate {
		d.policy = openToAll()
	} else if parsed, err := policy.Parse([]byte(text)); err == nil {
		// A policy that cannot be read stays unknown.
		d.policy, _ = policy.Parse(parsed.Normalize(policy.Target{Region: k.GetRegion(), Account: k.GetAccount(), APIID: a.ID}))
	}
	return d
}

// Key returns the verb and the resource's path by which results are listed, such as "PUT /pets/{id}".
func (r Request) Key() string { return r.Verb + " " + r.Method.Path }

func (s *Stage) addRequests(v *state.View, methods []DeployedMethod) {
	known := map[string]bool{}
	for _, r := range s.Requests {
		known[r.Key()] = true
	}
	for _, m := range methods {
		for _, verb := range m.verbs() {
			r := Request{Verb: verb, Method: m.Method}
			r.path, _ = reach.ExamplePath(v, s.API.ID, s.Name, verb, m.Path)
			r.fillsBackendPath = m.hasVariableBackendPath()
			if !known[r.Key()] {
				known[r.Key()] = true
				s.Requests = append(s.Requests, m.withContentType(m.withRequiredParameters(r)))
			}
		}
	}
}

// withRequiredParameters adds the headers and the query parameters that a validator of the method may require, and
// those that its integration maps into the backend's path.
func (m DeployedMethod) withRequiredParameters(r Request) Request {
	inPath := map[string]bool{}
	for target, source := range m.GetMethodIntegration().GetRequestParameters().GetEntries() {
		inPath[source] = inPath[source] || strings.HasPrefix(target, "integration.request.path.")
	}
	parameters := m.GetRequestParameters().GetEntries()
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		if parameters[name] && m.GetRequestValidatorId() != "" || inPath[name] {
			r = r.withParameter(name)
		}
	}
	return r
}

// hasVariableBackendPath reports whether the integration's URI has a placeholder whose value can differ between requests.
func (m DeployedMethod) hasVariableBackendPath() bool {
	in := m.GetMethodIntegration()
	for _, match := range uriPlaceholder().FindAllStringSubmatch(in.GetUri(), -1) {
		isStageVariable := match[1] != ""
		source := in.GetRequestParameters().GetEntries()["integration.request.path."+match[2]]
		if !isStageVariable && !constantSource().MatchString(source) {
			return true
		}
	}
	return false
}

var (
	// uriPlaceholder matches {name} and ${name}.
	uriPlaceholder = pattern.Lazy(`(\$?)\{([^{}]+)\}`)
	// constantSource matches the source of a parameter mapping that has one value for all requests to a deployed method.
	constantSource = pattern.Lazy(`^('|stageVariables\.|context\.(stage|apiId|accountId|deploymentId|resourceId|resourcePath)$)`)
	// usualSubtype matches the end of the content types that clients are known to send. Any other type may be misspelt.
	usualSubtype = pattern.Lazy(`(/(xml|x-www-form-urlencoded|octet-stream|pdf|plain|csv|html|form-data|png|jpeg)|\+json|\+xml)$`)
)

func isUsualMediaType(contentType string) bool {
	kind, _, _ := strings.Cut(contentType, "/")
	return slices.Contains([]string{"application", "text", "multipart", "image"}, kind) && usualSubtype().MatchString(contentType)
}

// withContentType selects a request template of the method, if a request without a content type would select none.
func (m DeployedMethod) withContentType(r Request) Request {
	types := slices.Sorted(maps.Keys(m.GetMethodIntegration().GetRequestTemplates().GetEntries()))
	isDefault := func(t string) bool { return strings.EqualFold(t, "application/json") || !strings.Contains(t, "/") }
	usual := slices.IndexFunc(types, isUsualMediaType)
	if !r.mayHaveBody() || usual < 0 || slices.ContainsFunc(types, isDefault) {
		return r
	}
	return r.withHeader("Content-Type", types[usual])
}

// otherContentTypes returns the content types of the method's request templates that a request does not select.
func (s *Stage) otherContentTypes(r Request) (types []string) {
	selected := cmp.Or(r.headers["Content-Type"], "application/json")
	for _, d := range s.Deployments {
		m, _ := d.MethodOf(r)
		for _, t := range slices.Sorted(maps.Keys(m.GetMethodIntegration().GetRequestTemplates().GetEntries())) {
			if r.mayHaveBody() && strings.Contains(t, "/") && !strings.EqualFold(t, selected) {
				types = distinct.Append(types, t)
			}
		}
	}
	return types
}

func (r Request) mayHaveBody() bool { return slices.Contains([]string{"POST", "PUT", "PATCH"}, r.Verb) }

func (r Request) withHeader(name, value string) Request {
	headers := map[string]string{}
	maps.Copy(headers, r.headers)
	headers[name] = value
	r.headers = headers
	return r
}

// withParameter adds a header or a query parameter, which is given as in method.request.header.Authorization.
func (r Request) withParameter(name string) Request {
	if header, ok := strings.CutPrefix(name, "method.request.header."); ok && !strings.EqualFold(header, "Host") {
		headers := map[string]string{header: "1"}
		maps.Copy(headers, r.headers)
		r.headers = headers
	}
	if parameter, ok := strings.CutPrefix(name, "method.request.querystring."); ok {
		r = r.withQuery(parameter, "1")
	}
	return r
}

func (r Request) withQuery(name, value string) Request {
	separator := "&"
	if r.query == "" {
		separator = "?"
	}
	r.query += separator + url.QueryEscape(name) + "=" + url.QueryEscape(value)
	return r
}

// MethodOf returns the deployed method that a request matches.
func (d *Deployment) MethodOf(r Request) (DeployedMethod, bool) {
	i := slices.IndexFunc(d.Methods, func(m DeployedMethod) bool { return m.Method == r.Method })
	if i < 0 {
		return DeployedMethod{}, false
	}
	return d.Methods[i], true
}

// AuthorizerOf returns nil for a method without an authorizer.
func (d *Deployment) AuthorizerOf(m DeployedMethod) *apigatewayv1.Authorizer {
	for _, a := range d.GetAuthorizers() {
		if m.hasAuthorizer() && a.GetId() == m.GetAuthorizerId() {
			return a
		}
	}
	return nil
}

// hasMethod reports whether any deployment of the stage has a method that matches.
func (s *Stage) hasMethod(matches func(DeployedMethod) bool) bool {
	return slices.ContainsFunc(s.Deployments, func(d *Deployment) bool { return slices.ContainsFunc(d.Methods, matches) })
}

func (s *Stage) hasCustomName() bool {
	return slices.ContainsFunc(s.Names, func(n Name) bool { return n.IsCustom })
}

// mentions reports whether a resource policy of the stage, or the policy of one of its domain names, contains a text in
// lower case.
func (s *Stage) mentions(text string) bool { return strings.Contains(s.policyText, text) }

// APINamed returns the API that has a host as its default name or as an alias name, or nil.
func (s *Survey) APINamed(host string) *apigatewayv1.RestApi {
	label, _, isAPI := strings.Cut(host, ".execute-api.")
	if !isAPI {
		return nil
	}
	id, _, _ := strings.Cut(label, "-")
	return s.View.Find(statev1.Type_TYPE_REST_API, "", id).GetRestApi()
}
