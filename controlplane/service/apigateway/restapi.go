package apigateway

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/lockout"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	typeEdge     = "EDGE"
	typeRegional = "REGIONAL"
	typePrivate  = "PRIVATE"

	ipv4      = "ipv4"
	dualstack = "dualstack"

	keySourceHeader     = "HEADER"
	keySourceAuthorizer = "AUTHORIZER"

	maxCompressionSize = 10485760
	maxAssociations    = 100
)

func (s *server) CreateRestApi(ctx context.Context, req *apigatewayv1.CreateRestApiRequest) (*apigatewayv1.RestApi, error) {
	if _, isChosen := req.GetTags().GetEntries()[customID]; isChosen {
		s.choosingID.Lock()
		defer s.choosingID.Unlock()
	}
	return service.Create(ctx, s.cfg, req, func(v *state.View, who service.Caller) (*service.Decision[*apigatewayv1.RestApi], error) {
		var (
			doc    *policy.Document
			copied *statev1.Deployment
		)
		id, err := s.newAPIID(v, who.Region, req.GetTags().GetEntries())
		if err != nil {
			return nil, err
		}
		a, err := newRestAPI(req, id)
		if err != nil {
			return nil, err
		}
		if err := requireAccessMode(v, a); err != nil {
			return nil, err
		}
		if err := checkAssociations(v, who.Region, a, nil); err != nil {
			return nil, err
		}
		if req.GetPolicy() != "" {
			if doc, err = setPolicy(v, dnschange.Now(s.cfg, v), a, req.GetPolicy(), who); err != nil {
				return nil, err
			}
		}
		if err := checkTags(a.Tags.GetEntries()); err != nil {
			return nil, err
		}
		a.CreatedDate = epoch(s.cfg.Now())

		key := who.Key(statev1.Type_TYPE_REST_API, id)
		txn := &statev1.Txn{Guards: []*statev1.Guard{service.GuardAbsent(key)}}
		if req.GetCloneFrom() != "" {
			source, err := findAPI(v, who, req.GetCloneFrom(), nil)
			if err != nil {
				return nil, err
			}
			txn.Guards = append(txn.Guards, service.GuardUnchanged(source.record))
			copied = s.copyContent(source, a)
			txn.Puts = append(txn.Puts, recordsOf(copied, who, id)...)
		} else {
			a.RootResourceId = new(s.cfg.RandomAlphanumeric(rootIDLength))
			root := &apigatewayv1.Resource{Id: a.RootResourceId, Path: new("/")}
			txn.Puts = append(txn.Puts, resources.record(who, id, root))
			for _, m := range s.defaultModels() {
				txn.Puts = append(txn.Puts, models.record(who, id, m))
			}
		}
		txn.Puts = append(txn.Puts, state.NewRecord(key, a))
		s.rename(txn, v, nil, a, key)
		return decided(txn, answerAPI(a, false), slices.Concat(policyWarnings(a, doc, who), deploymentGaps(copied))...), nil
	})
}

// rename adds to txn the change of DNS names, if any, that results from changing the API from before to
// after.
func (s *server) rename(txn *statev1.Txn, v *state.View, before, after *apigatewayv1.RestApi, key state.Key) {
	dnschange.TouchEndpoints(txn, v, before, after, key.Region)
	if change := s.changes.OfAPI(v, before, after, key); change != nil {
		txn.Puts = append(txn.Puts, change)
	}
}

// newRestAPI returns the API that a request describes, after the checks that do
// not depend on the state.
func newRestAPI(req *apigatewayv1.CreateRestApiRequest, id string) (*apigatewayv1.RestApi, error) {
	if req.GetName() == "" {
		return nil, apierr.BadRequest("Name cannot be an empty string")
	}
	if req.Description != nil && req.GetDescription() == "" {
		return nil, errEmptyDescription()
	}
	if req.MinimumCompressionSize != nil && !validCompression(int64(req.GetMinimumCompressionSize())) {
		return nil, errCompression()
	}
	config, err := newEndpointConfiguration(req.GetEndpointConfiguration())
	if err != nil {
		return nil, err
	}
	a := &apigatewayv1.RestApi{
		Id:                        new(id),
		Name:                      req.Name,
		Description:               req.Description,
		Version:                   given(req.Version),
		BinaryMediaTypes:          distinct(req.GetBinaryMediaTypes().GetValues()),
		MinimumCompressionSize:    req.MinimumCompressionSize,
		ApiKeySource:              new(keySourceHeader),
		EndpointConfiguration:     config,
		DisableExecuteApiEndpoint: new(req.GetDisableExecuteApiEndpoint()),
		SecurityPolicy:            given(req.SecurityPolicy),
		EndpointAccessMode:        given(req.EndpointAccessMode),
	}
	if req.ApiKeySource != nil {
		a.ApiKeySource = req.ApiKeySource
	}
	a.Tags = givenTags(req.Tags)
	return a, checkSecurity(a)
}

// checkSecurity validates the fields that control how clients may connect to an API.
func checkSecurity(a *apigatewayv1.RestApi) error {
	own := strings.HasPrefix(a.GetSecurityPolicy(), ownSecurityPolicy)
	switch {
	case a.SecurityPolicy != nil && a.GetSecurityPolicy() != tls10 && a.GetSecurityPolicy() != tls12 && !own:
		return errSecurityPolicy()
	case a.EndpointAccessMode != nil && !own:
		return apierr.BadRequest("endpointAccessMode can only be specified with a securityPolicy that begins with %s", ownSecurityPolicy)
	}
	return nil
}

func errSecurityPolicy() error {
	return apierr.BadRequest("Invalid security policy specified: it must be %s, %s or begin with %s", tls12, tls10, ownSecurityPolicy)
}

func newEndpointConfiguration(given *apigatewayv1.EndpointConfiguration) (*apigatewayv1.EndpointConfiguration, error) {
	kind := typeEdge
	if given.GetTypes() != nil {
		switch types := given.Types.GetValues(); len(types) {
		case 0:
			return nil, apierr.BadRequest("REGIONAL Configuration and EDGE Configuration cannot be both DISABLED.")
		case 1:
			kind = types[0]
		default:
			return nil, apierr.BadRequest("Cannot create an api with multiple Endpoint Types.")
		}
	}
	ip := ipv4
	if kind == typePrivate {
		ip = dualstack
	}
	if given.GetIpAddressType() != "" {
		ip = given.GetIpAddressType()
	}
	if kind == typePrivate && ip == ipv4 {
		return nil, errPrivateIPv4()
	}
	return &apigatewayv1.EndpointConfiguration{
		Types:          &awsv1.StringList{Values: []string{kind}},
		IpAddressType:  new(ip),
		VpcEndpointIds: distinct(given.GetVpcEndpointIds()),
	}, nil
}

func errPrivateIPv4() error {
	return apierr.BadRequest("Only dualstack ipAddressType is supported for Private APIs.")
}

func errOnlyPrivate() error {
	return apierr.BadRequest("VPCEndpoints can only be specified with PRIVATE apis.").WithCause(apierr.CauseNotPrivate)
}

func errCompression() error {
	return apierr.BadRequest("Invalid minimum compression size, must be between 0 and %d", maxCompressionSize)
}

func validCompression(size int64) bool { return size >= 0 && size <= maxCompressionSize }

// distinct returns the list without duplicates, in order of first occurrence.
func distinct(list []string) []string {
	var out []string
	for _, s := range list {
		if !slices.Contains(out, s) {
			out = append(out, s)
		}
	}
	return out
}

// isPrivate reports whether the API is reachable only through VPC endpoints.
func isPrivate(a *apigatewayv1.RestApi) bool {
	return slices.Contains(a.GetEndpointConfiguration().GetTypes().GetValues(), typePrivate)
}

var endpointIDPattern = pattern.Lazy(`^vpce-[0-9a-f]{8,17}$`)

// checkAssociations checks the newly associated VPC endpoints of an API. They
// may belong to any account in the region.
func checkAssociations(v *state.View, region string, after, before *apigatewayv1.RestApi) error {
	ids := after.GetEndpointConfiguration().GetVpcEndpointIds()
	if len(ids) == 0 {
		return nil
	}
	if !isPrivate(after) {
		return errOnlyPrivate()
	}
	if len(ids) > maxAssociations {
		return apierr.Limit("Maximum number of VPC endpoints per API is %d", maxAssociations)
	}
	known := before.GetEndpointConfiguration().GetVpcEndpointIds()
	allow := v.Settings().GetUnknownEndpoints() == "allow"
	var wrong []string
	for _, id := range ids {
		if slices.Contains(known, id) || endpointExists(v, region, id) || allow && endpointIDPattern().MatchString(id) {
			continue
		}
		wrong = append(wrong, id)
	}
	if len(wrong) > 0 {
		return apierr.BadRequest("Invalid VPC endpoint identifier(s) specified: [%s]", strings.Join(wrong, ", "))
	}
	return nil
}

func endpointExists(v *state.View, region, id string) bool {
	return dnschange.ServesAPIs(v.Find(statev1.Type_TYPE_VPC_ENDPOINT, region, id).GetVpcEndpoint())
}

// setPolicy validates a resource policy and stores its normalized form in the API a. It returns the parsed
// document. An empty text clears the policy and returns nil. now is the current time on the simulated DNS
// clock.
func setPolicy(v *state.View, now time.Time, a *apigatewayv1.RestApi, text string, who service.Caller) (*policy.Document, error) {
	if text == "" {
		a.Policy = nil
		return nil, nil
	}
	invalid := errPolicy(text)
	plain, err := policy.Unwrap(text)
	if err != nil {
		return nil, service.ErrorWithWarnings(invalid, err.Error())
	}
	doc, err := policy.Parse([]byte(plain))
	if err != nil {
		return nil, service.ErrorWithWarnings(invalid, err.Error())
	}
	if doc.Size() > policy.MaxResourcePolicy {
		return nil, apierr.BadRequest("Invalid policy document. Policy size exceeds the maximum limit of %d", policy.MaxResourcePolicy)
	}
	if problems, _ := doc.Validate(policyKind(a)); len(problems) > 0 {
		return nil, service.ErrorWithWarnings(invalid, service.PolicyWarnings(problems)...)
	}
	if unknown := identity.Unnameable(v, who.Region, who.Account, []byte(plain), now); len(unknown) > 0 {
		return nil, service.ErrorWithWarnings(invalid, unknown...)
	}
	a.Policy = new(string(doc.Normalize(target(a, who))))
	return doc, nil
}

// errPolicy returns AWS's error for an invalid policy. AWS gives no reason, so errPolicy adds a hint if the
// policy starts with a byte-order mark, which users cannot see.
func errPolicy(text string) error {
	return apierr.BadRequest(
		"Invalid policy document. Please check the policy syntax and ensure that Principals are valid.%s",
		markOf(text))
}

// markOf describes the byte-order mark at the start of text, if any. The AWS CLI passes on the mark when it
// reads a policy from a file.
func markOf(text string) string {
	if !strings.HasPrefix(text, "\ufeff") {
		return ""
	}
	return " The text begins with a byte-order mark: save the file as UTF-8 without one."
}

func policyKind(a *apigatewayv1.RestApi) policy.Kind {
	if isPrivate(a) {
		return policy.PrivateResourcePolicy
	}
	return policy.ResourcePolicy
}

// policyWarnings returns warnings about unusual parts of the policy. a must be
// the API as it will be stored, since one request may change both its type and its policy.
func policyWarnings(a *apigatewayv1.RestApi, doc *policy.Document, who service.Caller) []string {
	if doc == nil {
		return nil
	}
	_, unusual := lockout.Validate(doc, policyKind(a), partition.ARN("execute-api", who.Region, who.Account, a.GetId()))
	return service.PolicyWarnings(append(unusual, doc.Elsewhere(target(a, who))...))
}

// target returns the values by which resource ARNs in a policy identify the API.
func target(a *apigatewayv1.RestApi, who service.Caller) policy.Target {
	return policy.Target{Region: who.Region, Account: who.Account, APIID: a.GetId()}
}

func (s *server) GetRestApi(ctx context.Context, req *apigatewayv1.GetRestApiRequest) (*apigatewayv1.RestApi, error) {
	a, err := s.readAPI(ctx, req.GetRestApiId(), nil)
	if err != nil {
		return nil, err
	}
	return answerAPI(a.RestApi, true), nil
}

// GetRestApis lists APIs in order of creation, like AWS.
func (s *server) GetRestApis(ctx context.Context, req *apigatewayv1.GetRestApisRequest) (*apigatewayv1.GetRestApisResponse, error) {
	page, next, err := listOwned(ctx, s, statev1.Type_TYPE_REST_API, func(r *statev1.Record) *apigatewayv1.RestApi {
		return answerAPI(r.GetRestApi(), false)
	}, req.Limit, req.Position)
	return &apigatewayv1.GetRestApisResponse{Item: page, Position: next}, err
}

func (s *server) DeleteRestApi(ctx context.Context, req *apigatewayv1.DeleteRestApiRequest) (*apigatewayv1.Empty, error) {
	return service.Change(ctx, s.cfg, req, inAPI(req.GetRestApiId(), nil, func(a *restAPI) (*service.Decision[*apigatewayv1.Empty], error) {
		if err := a.checkNoRules("Deleting RestApi "+a.GetId(), ""); err != nil {
			return nil, err
		}
		if names := a.domains(""); len(names) > 0 {
			return nil, apierr.FailedPrecondition(apierr.BadRequest(
				"Deleting RestApi %s failed. Please remove all base path mappings related to the RestApi in your domains: %s",
				a.GetId(), strings.Join(names, ", ")))
		}
		txn := service.DeleteTxn(a.record)
		for _, r := range a.belongings() {
			txn.Deletes = append(txn.Deletes, r.Key)
		}
		for r := range a.view.All(statev1.Type_TYPE_OUTAGE) {
			if r.GetOutage().GetOutage().GetApi() == a.GetId() {
				txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
				txn.Deletes = append(txn.Deletes, r.Key)
			}
		}
		a.closeStages(txn, "")
		s.rename(txn, a.view, a.RestApi, nil, state.KeyOf(a.record.Key))
		return service.NewDecision(txn, &apigatewayv1.Empty{}), nil
	}))
}

func (s *server) UpdateRestApi(ctx context.Context, req *apigatewayv1.UpdateRestApiRequest) (*apigatewayv1.RestApi, error) {
	return service.Change(ctx, s.cfg, req, inAPI(req.GetRestApiId(), nil, func(
		before *restAPI,
	) (*service.Decision[*apigatewayv1.RestApi], error) {
		p := restAPIPatch{view: before.view, now: dnschange.Now(s.cfg, before.view), who: before.who}
		after, err := p.table().apply(before.RestApi, req.GetPatchOperations())
		if err != nil {
			return nil, err
		}
		if isPrivate(before.RestApi) != isPrivate(after) {
			if err := before.checkNoRules("Updating the endpoint type of RestApi "+before.GetId(), ""); err != nil {
				return nil, err
			}
			if names := before.domains(""); len(names) > 0 {
				return nil, apierr.FailedPrecondition(apierr.BadRequest(
					"Cannot update the endpoint type of an API with base path mappings. Please remove those in your domains: %s.",
					strings.Join(names, ", ")))
			}
		}
		if err := checkAssociations(before.view, before.who.Region, after, before.RestApi); err != nil {
			return nil, err
		}
		if err := checkSecurity(after); err != nil {
			return nil, err
		}
		if err := requireAccessMode(before.view, after); err != nil {
			return nil, err
		}
		txn := service.ReplaceTxn(before.record, after)
		s.rename(txn, before.view, before.RestApi, after, state.KeyOf(before.record.Key))
		return decided(txn, answerAPI(after, true), p.warnings(before.RestApi, after)...), nil
	}))
}

// answerAPI returns an API in the form of AWS's responses: with an additional
// level of escaping in the policy and, for some operations, an empty map if
// there are no tags.
func answerAPI(a *apigatewayv1.RestApi, emptyTags bool) *apigatewayv1.RestApi {
	out := proto.CloneOf(a)
	if out.Policy != nil {
		out.Policy = new(policy.Escape(out.GetPolicy()))
	}
	if emptyTags && out.Tags == nil {
		out.Tags = &awsv1.StringMap{}
	}
	return out
}
