package access

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// api is a REST API with everything that its stages serve.
type api struct {
	id, label string
	record    *statev1.Record
	isPrivate bool
	stages    func() []*stage
	// examine returns the results of all callers at each of the stages.
	examine func() ([]*stageResult, error)
}

type stage struct {
	api    *api
	name   string
	record *statev1.Record
	// arn ends with a slash.
	arn string
	// deployments holds the stage's deployment, and that of its canary.
	deployments []*deployment
	// requests holds one request for each method, and for each verb of a method ANY.
	requests []Request
	// policyText holds the resource policies and the policies of the domain names, in lower case.
	policyText string
	// names holds the stage's names in DNS, beginning with the default name.
	names []Name
}

func (s *stage) String() string { return s.api.label + "/" + s.name }

type deployment struct {
	*statev1.Deployment
	id      string
	methods []deployedMethod
	// policy is nil if the policy is unknown.
	policy *policy.Document
}

type deployedMethod struct {
	Method
	*methodSettings
}

func (m deployedMethod) requiresSignature() bool { return m.GetAuthorizationType() == "AWS_IAM" }

func (m deployedMethod) hasAuthorizer() bool {
	return m.GetAuthorizationType() != "NONE" && !m.requiresSignature()
}

type methodSettings = apigatewayv1.Method

func (s *survey) readAPIs() []*api {
	routes := sync.OnceValue(s.readRoutes)
	var apis []*api
	for _, r := range s.labels.resources[label.API] {
		types := r.Record.GetRestApi().GetEndpointConfiguration().GetTypes().GetValues()
		a := &api{id: r.ID, label: s.labels.of(r.ID), record: r.Record, isPrivate: slices.Contains(types, "PRIVATE")}
		a.stages = sync.OnceValue(func() []*stage { return s.readStages(a, routes()[a.id]) })
		a.examine = sync.OnceValues(func() ([]*stageResult, error) { return s.examineStages(a) })
		apis = append(apis, a)
	}
	sortBy(apis, func(a *api) string { return a.id })
	return apis
}

// readRoutes returns the routes of all custom domain names, by the ID of their API.
func (s *survey) readRoutes() map[string][]Route {
	routes := map[string][]Route{}
	for r := range s.View.All(statev1.Type_TYPE_DOMAIN_NAME) {
		if !s.isVisible(r) {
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

func (s *survey) readStages(a *api, routes []Route) []*stage {
	k := a.record.GetKey()
	var stages []*stage
	for r := range s.View.List(statev1.Type_TYPE_STAGE, k.GetAccount(), k.GetRegion(), a.id+"/") {
		name := r.GetStage().GetStageName()
		one := &stage{
			api:    a,
			name:   name,
			record: r,
			arn:    partition.ARN("execute-api", k.GetRegion(), k.GetAccount(), a.id+"/"+name+"/"),
			names:  Names(a.record.GetRestApi(), name, k.GetRegion(), routes),
		}
		for i, n := range one.names {
			one.names[i].failsOver = n.isCustom && s.records().failsOver(n.Host)
		}
		for _, id := range DeploymentsOf(r.GetStage()) {
			d := s.readDeployment(a, id)
			one.deployments = append(one.deployments, d)
			one.addRequests(d.methods)
			one.policyText += strings.ToLower(d.GetRestApi().GetPolicy())
		}
		for _, d := range one.privateDomains() {
			one.policyText += strings.ToLower(d.policyText)
		}
		if len(s.methods) > 0 {
			one.requests = slices.DeleteFunc(one.requests, func(r Request) bool { return !slices.Contains(s.methods, r.key()) })
		}
		stages = append(stages, one)
	}
	return stages
}

// DeploymentsOf returns the IDs of the deployments that get a stage's requests.
func DeploymentsOf(s *apigatewayv1.Stage) []string {
	ids := []string{s.GetDeploymentId()}
	if canary := s.GetCanarySettings(); canary.GetPercentTraffic() > 0 && canary.GetDeploymentId() != "" {
		ids = appendDistinct(ids, canary.GetDeploymentId())
	}
	return ids
}

func (s *survey) readDeployment(a *api, id string) *deployment {
	k := a.record.GetKey()
	key := state.Key{Type: statev1.Type_TYPE_DEPLOYMENT, Account: k.GetAccount(), Region: k.GetRegion(), ID: a.id + "/" + id}
	d := &deployment{Deployment: s.View.Get(key).GetDeployment(), id: id}
	for _, resource := range d.GetResources() {
		for verb, m := range resource.GetResourceMethods() {
			d.methods = append(d.methods, deployedMethod{Method{verb, resource.GetPath()}, m})
		}
	}
	// A method with its own verb precedes ANY, which gets only the remaining verbs.
	sortBy(d.methods, func(m deployedMethod) string { return m.Path + " " + strings.Replace(m.Verb, "ANY", "~", 1) })
	text := d.GetRestApi().GetPolicy()
	if text == "" && !a.isPrivate {
		d.policy = openToAll()
	} else if parsed, err := policy.Parse([]byte(text)); err == nil {
		// A policy that cannot be read stays unknown.
		d.policy, _ = policy.Parse(parsed.Normalize(policy.Target{Region: k.GetRegion(), Account: k.GetAccount(), APIID: a.id}))
	}
	return d
}

// key returns the verb and the resource's path by which results are listed, such as "PUT /pets/{id}".
func (r Request) key() string { return r.verb + " " + r.method.Path }

func (s *stage) addRequests(methods []deployedMethod) {
	known := map[string]bool{}
	for _, r := range s.requests {
		known[r.key()] = true
	}
	for _, m := range methods {
		for _, verb := range m.verbs() {
			r := m.Example()
			r.verb = verb
			r.fillsBackendPath = m.hasVariableBackendPath()
			if !known[r.key()] {
				known[r.key()] = true
				s.requests = append(s.requests, m.withContentType(m.withRequiredParameters(r)))
			}
		}
	}
}

// withRequiredParameters adds the headers and the query parameters that a validator of the method may require, and
// those that its integration maps into the backend's path.
func (m deployedMethod) withRequiredParameters(r Request) Request {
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
func (m deployedMethod) hasVariableBackendPath() bool {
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
func (m deployedMethod) withContentType(r Request) Request {
	types := slices.Sorted(maps.Keys(m.GetMethodIntegration().GetRequestTemplates().GetEntries()))
	isDefault := func(t string) bool { return strings.EqualFold(t, "application/json") || !strings.Contains(t, "/") }
	usual := slices.IndexFunc(types, isUsualMediaType)
	if !r.mayHaveBody() || usual < 0 || slices.ContainsFunc(types, isDefault) {
		return r
	}
	return r.withHeader("Content-Type", types[usual])
}

// otherContentTypes returns the content types of the method's request templates that a request does not select.
func (s *stage) otherContentTypes(r Request) (types []string) {
	selected := cmp.Or(r.headers["Content-Type"], "application/json")
	for _, d := range s.deployments {
		m, _ := d.methodOf(r)
		for _, t := range slices.Sorted(maps.Keys(m.GetMethodIntegration().GetRequestTemplates().GetEntries())) {
			if r.mayHaveBody() && strings.Contains(t, "/") && !strings.EqualFold(t, selected) {
				types = appendDistinct(types, t)
			}
		}
	}
	return types
}

func (r Request) mayHaveBody() bool { return slices.Contains([]string{"POST", "PUT", "PATCH"}, r.verb) }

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

// methodOf returns the deployed method that a request matches.
func (d *deployment) methodOf(r Request) (deployedMethod, bool) {
	i := slices.IndexFunc(d.methods, func(m deployedMethod) bool { return m.Method == r.method })
	if i < 0 {
		return deployedMethod{}, false
	}
	return d.methods[i], true
}

// authorizerOf returns nil for a method without an authorizer.
func (d *deployment) authorizerOf(m deployedMethod) *apigatewayv1.Authorizer {
	for _, a := range d.GetAuthorizers() {
		if m.hasAuthorizer() && a.GetId() == m.GetAuthorizerId() {
			return a
		}
	}
	return nil
}

// hasMethod reports whether any deployment of the stage has a method that matches.
func (s *stage) hasMethod(matches func(deployedMethod) bool) bool {
	return slices.ContainsFunc(s.deployments, func(d *deployment) bool { return slices.ContainsFunc(d.methods, matches) })
}

func (s *stage) hasCustomName() bool {
	return slices.ContainsFunc(s.names, func(n Name) bool { return n.isCustom })
}

// mentions reports whether a resource policy of the stage, or the policy of one of its domain names, contains a text in
// lower case.
func (s *stage) mentions(text string) bool { return strings.Contains(s.policyText, text) }
