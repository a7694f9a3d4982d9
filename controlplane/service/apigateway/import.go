package apigateway

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// maxImportedResources limits the resources in an imported API. It exceeds AWS's default quota, because
	// AWS raises that quota on request. It is also the largest allowed value of the setting
	// resources-per-api, which applies to resources that are created one by one.
	maxImportedResources = 3000
	// maxImportedBytes limits the size of an API's content after references are expanded. A deployment
	// copies the content and must fit into one transaction.
	maxImportedBytes = 12 << 20
)

// ImportRestApi atomically creates an API from an OpenAPI definition.
func (s *server) ImportRestApi(ctx context.Context, req *apigatewayv1.ImportRestApiRequest) (*apigatewayv1.RestApi, error) {
	discover := s.newDiscovery(ctx)
	return service.Create(ctx, s.cfg, req, func(v *state.View, who service.Caller) (*service.Decision[*apigatewayv1.RestApi], error) {
		if err := checkBasePathOption(req.Basepath); err != nil {
			return nil, err
		}
		definition, err := readDefinition(req.GetBody(), who)
		if err != nil {
			return nil, err
		}
		id := s.unusedAPIID(v)
		i := &imported{s: s, view: v, who: who, definition: definition.API(openapi.Options{
			APIID: id, BasePath: req.GetBasepath(), NoDocumentation: ignoresDocumentation(req.GetIgnore()),
		})}
		a := i.newAPI(req, id)
		i.adopt(&statev1.Deployment{RestApi: &apigatewayv1.RestApi{}}, a, true)
		i.adoptDocumentation(nil, true)
		i.check(nil)
		i.discoverIssuers(discover)
		if err := i.result(req.GetFailOnWarnings()); err != nil {
			return nil, err
		}
		key := who.Key(statev1.Type_TYPE_REST_API, id)
		txn := &statev1.Txn{
			Guards: []*statev1.Guard{service.GuardAbsent(key)},
			Puts:   append(i.records(id), state.NewRecord(key, a)),
		}
		s.rename(txn, v, nil, a, key)
		return service.NewDecision(txn, answerAPI(i.answer(a), false), i.warnings()...), nil
	})
}

// newAPI returns the API that the definition describes, with the defaults of CreateRestApi.
func (i *imported) newAPI(req *apigatewayv1.ImportRestApiRequest, id string) *apigatewayv1.RestApi {
	now := i.s.cfg.Now()
	ids := slices.Clone(i.definition.Content.GetRestApi().GetEndpointConfiguration().GetVpcEndpointIds())
	for vpce := range strings.SplitSeq(req.GetVpcEndpointIds(), ",") {
		if vpce = strings.TrimSpace(vpce); vpce != "" {
			ids = append(ids, vpce)
		}
	}
	given := &apigatewayv1.EndpointConfiguration{VpcEndpointIds: ids}
	if kind := req.GetEndpointConfigurationTypes(); kind != "" {
		given.Types = &awsv1.StringList{Values: []string{kind}}
	}
	config, err := newEndpointConfiguration(given)
	if err != nil {
		i.fail(nil, "%s", reason(err))
	}
	return &apigatewayv1.RestApi{
		Id:                    new(id),
		Name:                  new("Imported on " + now.UTC().Format("2006-01-02T15:04:05Z")),
		CreatedDate:           epoch(now),
		EndpointConfiguration: config,
		RootResourceId:        new(i.s.cfg.RandomAlphanumeric(rootIDLength)),
	}
}

// PutRestApi updates an API from an OpenAPI definition. The API's stages and their data do not change.
func (s *server) PutRestApi(ctx context.Context, req *apigatewayv1.PutRestApiRequest) (*apigatewayv1.RestApi, error) {
	discover := s.newDiscovery(ctx)
	return service.Change(ctx, s.cfg, req, func(v *state.View, who service.Caller) (*service.Decision[*apigatewayv1.RestApi], error) {
		if err := checkBasePathOption(req.Basepath); err != nil {
			return nil, err
		}
		definition, err := readDefinition(req.GetBody(), who)
		if err != nil {
			return nil, err
		}
		overwrite := req.GetMode() == "overwrite"
		before, err := findAPI(v, who, req.GetRestApiId(), nil)
		if err != nil {
			return nil, err
		}
		options := openapi.Options{
			APIID:           before.GetId(),
			BasePath:        req.GetBasepath(),
			Models:          map[string]bool{},
			NoDocumentation: ignoresDocumentation(req.GetIgnore()),
		}
		if !overwrite {
			for _, r := range before.children(statev1.Type_TYPE_MODEL) {
				options.Models[r.GetModel().GetName()] = true
			}
		}
		i := &imported{s: s, view: v, who: who, definition: definition.API(options)}
		a := proto.CloneOf(before.RestApi)
		i.adopt(before.content(), a, overwrite)
		// Keep the API's documentation if the request excludes documentation from the import.
		i.adoptDocumentation(documentationParts.all(before), overwrite && !options.NoDocumentation)
		if endpoints := i.definition.Content.GetRestApi().GetEndpointConfiguration(); overwrite || endpoints != nil {
			a.EndpointConfiguration.VpcEndpointIds = distinct(endpoints.GetVpcEndpointIds())
		}
		i.check(before.RestApi)
		i.discoverIssuers(discover)
		if err := i.result(req.GetFailOnWarnings()); err != nil {
			return nil, err
		}
		return service.NewDecision(s.replace(before, a, i.records(a.GetId())), answerAPI(i.answer(a), true), i.warnings()...), nil
	})
}

// replace returns the Txn that replaces an API's settings with after, and its editable records with
// records.
func (s *server) replace(before *restAPI, after *apigatewayv1.RestApi, records []*statev1.Record) *statev1.Txn {
	txn := service.ReplaceTxn(before.record, after)
	stays := make(map[state.Key]bool)
	for _, r := range records {
		key := state.KeyOf(r.Key)
		stays[key] = true
		if old := before.view.Get(key); old == nil || !proto.Equal(&statev1.Record{Value: old.Value}, &statev1.Record{Value: r.Value}) {
			txn.Puts = append(txn.Puts, r)
		}
	}
	for _, r := range before.editable() {
		if !stays[state.KeyOf(r.Key)] {
			txn.Deletes = append(txn.Deletes, r.Key)
		}
	}
	s.rename(txn, before.view, before.RestApi, after, state.KeyOf(before.record.Key))
	return txn
}

func checkBasePathOption(option *string) error {
	if option != nil && !slices.Contains([]string{"ignore", "prepend", "split"}, *option) {
		return apierr.BadRequest("Unrecognized base path option: %s", *option)
	}
	return nil
}

// readDefinition parses the body of a request. If AWS's exact message for an error is known, the position of the
// problem goes into a warning. Otherwise the position follows the message.
func readDefinition(body []byte, who service.Caller) (*openapi.Definition, error) {
	if len(body) > openapi.MaxBytes {
		return nil, apierr.New(apierr.KindTooLarge, "",
			"The definition has %d bytes, and at most %d (6 MB) are allowed", len(body), openapi.MaxBytes)
	}
	definition, err := openapi.Parse(body, who.Account, who.Region)
	mistake, placed := errors.AsType[*document.Error](err)
	unreadable, known := errors.AsType[*openapi.UnreadableError](err)
	switch {
	case err == nil:
		return definition, nil
	case known:
		return nil, service.ErrorWithWarnings(apierr.BadRequest("%s", unreadable.AWSMessage), err.Error())
	case placed:
		return nil, apierr.BadRequest("Invalid OpenAPI input. %s", atPlace(mistake))
	}
	return nil, service.ErrorWithWarnings(apierr.BadRequest("Invalid OpenAPI input."), err.Error())
}

func atPlace(e *document.Error) string {
	return fmt.Sprintf("%s (line %d, column %d)", e.Message, e.Line, e.Column)
}

// imported is the API that results from importing a definition.
type imported struct {
	s          *server
	view       *state.View
	who        service.Caller
	definition *openapi.API
	after      *statev1.Deployment
	documented []*apigatewayv1.DocumentationPart
	errors     []string
	// used is the set of IDs that are taken.
	used map[string]bool
	// policy holds the warnings about unusual parts of the resource policy.
	policy []string
}

// adopt merges the objects in the imported OpenAPI definition, such as resources and models, with the API's
// existing objects in before.
func (i *imported) adopt(before *statev1.Deployment, a *apigatewayv1.RestApi, overwrite bool) {
	i.used = make(map[string]bool)
	for _, r := range before.GetResources() {
		i.used[r.GetId()] = true
	}
	read := i.definition.Content
	after := &statev1.Deployment{RestApi: a}
	i.after = after
	i.adoptSettings(a, read.GetRestApi(), overwrite)

	var validators, authorizers map[string]string
	name := func(m *apigatewayv1.RequestValidator) string { return m.GetName() }
	after.RequestValidators, validators = adoptNamed(i, before.GetRequestValidators(), read.GetRequestValidators(), overwrite, name,
		func(m *apigatewayv1.RequestValidator) **string { return &m.Id })
	after.Authorizers, authorizers = adoptNamed(i, before.GetAuthorizers(), read.GetAuthorizers(), overwrite,
		(*apigatewayv1.Authorizer).GetName,
		func(m *apigatewayv1.Authorizer) **string { return &m.Id })
	after.Models, _ = adoptNamed(i, before.GetModels(), read.GetModels(), overwrite, (*apigatewayv1.Model).GetName,
		func(m *apigatewayv1.Model) **string { return &m.Id })
	after.GatewayResponses, _ = adoptNamed(
		i,
		before.GetGatewayResponses(),
		read.GetGatewayResponses(),
		overwrite,
		(*apigatewayv1.GatewayResponse).GetResponseType,
		nil,
	)

	for _, r := range read.GetResources() {
		for _, m := range r.GetResourceMethods() {
			if id := validators[m.GetRequestValidatorId()]; id != "" {
				m.RequestValidatorId = new(id)
			}
			if m.AuthorizerId != nil {
				m.AuthorizerId = new(authorizers[m.GetAuthorizerId()])
			}
		}
	}
	i.adoptResources(before, read.GetResources(), overwrite)
}

// records returns the imported objects as records of an API, excluding the API's own record.
func (i *imported) records(apiID string) []*statev1.Record {
	out := recordsOf(i.after, i.who, apiID)
	for _, m := range i.documented {
		out = append(out, documentationParts.record(i.who, apiID, m))
	}
	return out
}

// adoptSettings copies the API-wide settings from the imported definition (read) to a. If the definition
// omits a setting, an overwrite resets it to its default, and a merge leaves it unchanged. An omitted name
// is left unchanged in both modes.
func (i *imported) adoptSettings(a, read *apigatewayv1.RestApi, overwrite bool) {
	if read.Name != nil {
		a.Name = read.Name
	}
	media := read.GetBinaryMediaTypes()
	if !overwrite {
		media = append(slices.Clone(a.BinaryMediaTypes), media...)
	}
	a.BinaryMediaTypes = distinct(media)
	a.Version = importedOr(a.Version, read.Version, overwrite)
	a.Description = importedOr(a.Description, read.Description, overwrite)
	a.ApiKeySource = importedOr(a.ApiKeySource, read.ApiKeySource, overwrite)
	a.MinimumCompressionSize = importedOr(a.MinimumCompressionSize, read.MinimumCompressionSize, overwrite)
	a.SecurityPolicy = importedOr(a.SecurityPolicy, read.SecurityPolicy, overwrite)
	a.EndpointAccessMode = importedOr(a.EndpointAccessMode, read.EndpointAccessMode, overwrite)
	a.DisableExecuteApiEndpoint = importedOr(a.DisableExecuteApiEndpoint, read.DisableExecuteApiEndpoint, overwrite)
	if a.ApiKeySource == nil {
		a.ApiKeySource = new(keySourceHeader)
	}
	if a.DisableExecuteApiEndpoint == nil {
		a.DisableExecuteApiEndpoint = new(false)
	}
	if overwrite && read.Policy == nil {
		a.Policy = nil
	}
}

// importedOr returns a setting's value from the imported definition (read). If the definition omits the
// setting and the import is a merge, it returns the previous value.
func importedOr[T any](before, read *T, overwrite bool) *T {
	if read == nil && !overwrite {
		return before
	}
	return read
}

// adoptNamed merges the definition's objects with the existing objects, matching them by name, and returns
// a map from names to IDs. An object keeps its ID as long as its name is unchanged.
func adoptNamed[M any](
	i *imported, before, read []M, overwrite bool, name func(M) string, id func(M) **string,
) (after []M, ids map[string]string) {
	ids = make(map[string]string)
	replaced := make(map[string]bool, len(read))
	for _, m := range read {
		replaced[name(m)] = true
	}
	for _, m := range before {
		// Several request validators can have the same name. An imported object replaces only the first of
		// them.
		first := id == nil || ids[name(m)] == ""
		if id != nil && first {
			ids[name(m)] = **id(m)
		}
		if !overwrite && (!replaced[name(m)] || !first) {
			after = append(after, m)
		}
	}
	if id == nil {
		return append(after, read...), ids
	}
	// Lists are sorted by creation and then by ID. Assign the new IDs in sorted order, so that new objects
	// are listed in the order of the definition.
	var fresh []string
	for _, m := range read {
		if ids[name(m)] == "" {
			fresh = append(fresh, i.newID())
		}
	}
	slices.Sort(fresh)
	for _, m := range read {
		if ids[name(m)] == "" {
			ids[name(m)], fresh = fresh[0], fresh[1:]
		}
		*id(m) = new(ids[name(m)])
	}
	return append(after, read...), ids
}

func (i *imported) newID() string { return i.s.newID(i.used) }

// adoptResources merges resources, matching them by path. Each imported method replaces the existing method
// completely.
func (i *imported) adoptResources(before *statev1.Deployment, read []*apigatewayv1.Resource, overwrite bool) {
	known := make(map[string]*apigatewayv1.Resource)
	for _, r := range before.GetResources() {
		known[r.GetPath()] = r
	}
	ids := map[string]string{"/": i.after.GetRestApi().GetRootResourceId()}
	// The imported resources (read) list each parent before its children, so the parent's ID is always
	// known.
	for _, r := range read {
		path := r.GetPath()
		old := known[path]
		delete(known, path)
		if old != nil {
			ids[path] = old.GetId()
		} else if ids[path] == "" {
			ids[path] = i.newID()
		}
		r.Id = new(ids[path])
		if r.ParentId != nil {
			r.ParentId = new(ids[r.GetParentId()])
		}
		// An integration's cache namespace defaults to its resource's ID. Like API Gateway, generate a new
		// namespace if the import overwrites an existing resource.
		namespace := r.GetId()
		if old != nil && overwrite {
			namespace = i.newID()
		}
		for _, m := range r.GetResourceMethods() {
			if in := m.GetMethodIntegration(); in.GetCacheNamespace() == path {
				in.CacheNamespace = new(namespace)
			}
		}
		if !overwrite {
			for verb, m := range old.GetResourceMethods() {
				if r.ResourceMethods[verb] == nil {
					if r.ResourceMethods == nil {
						r.ResourceMethods = make(map[string]*apigatewayv1.Method)
					}
					r.ResourceMethods[verb] = m
				}
			}
		}
		i.after.Resources = append(i.after.Resources, r)
	}
	if !overwrite {
		for _, r := range before.GetResources() {
			if known[r.GetPath()] != nil {
				i.after.Resources = append(i.after.Resources, r)
			}
		}
	}
}

// result returns the problems that the import found as one error in AWS's format, or nil if there are none.
func (i *imported) result(failOnWarnings bool) error {
	warnings := i.definition.Warnings
	if len(i.errors) == 0 {
		if len(warnings) > 0 && failOnWarnings {
			return errImportWarnings(warnings)
		}
		return nil
	}
	message := listProblems("Errors found during import", i.errors)
	if len(warnings) > 0 {
		message += "\n" + listProblems("Additionally, these warnings were found", warnings)
	}
	return apierr.BadRequest("%s", message)
}

func errImportWarnings(warnings []string) error {
	return apierr.BadRequest("%s", listProblems("Warnings found during import", warnings))
}

func listProblems(title string, list []string) string {
	const most = 50
	if more := len(list) - most; more > 0 {
		list = append(slices.Clone(list[:most]), fmt.Sprintf("and %d more", more))
	}
	return title + ":\n\t" + strings.Join(list, "\n\t")
}

// answer returns the response to an import: the API together with the import's warnings. The warnings are
// not stored.
func (i *imported) answer(a *apigatewayv1.RestApi) *apigatewayv1.RestApi {
	out := proto.CloneOf(a)
	out.Warnings = i.definition.Warnings
	return out
}

// warnings returns Postern's own warnings, which AWS does not report.
func (i *imported) warnings() []string {
	return slices.Concat(i.policy, i.definition.Notes, deploymentGaps(i.after), importedDoubts(i.after))
}
