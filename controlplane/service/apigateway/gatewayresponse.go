package apigateway

import (
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// gatewayStatus maps each gateway response type to its default status code.
var gatewayStatus = map[string]string{
	"ACCESS_DENIED":                  "403",
	"API_CONFIGURATION_ERROR":        "500",
	"AUTHORIZER_CONFIGURATION_ERROR": "500",
	"AUTHORIZER_FAILURE":             "500",
	"BAD_REQUEST_BODY":               "400",
	"BAD_REQUEST_PARAMETERS":         "400",
	default4XX:                       "",
	default5XX:                       "",
	"EXPIRED_TOKEN":                  "403",
	"INTEGRATION_FAILURE":            "504",
	"INTEGRATION_TIMEOUT":            "504",
	"INVALID_API_KEY":                "403",
	"INVALID_SIGNATURE":              "403",
	"MISSING_AUTHENTICATION_TOKEN":   "403",
	"QUOTA_EXCEEDED":                 "429",
	"REQUEST_TOO_LARGE":              "413",
	"RESOURCE_NOT_FOUND":             "404",
	"THROTTLED":                      "429",
	"UNAUTHORIZED":                   "401",
	"UNSUPPORTED_MEDIA_TYPE":         "415",
	"WAF_FILTERED":                   "403",
}

const (
	default4XX = "DEFAULT_4XX"
	default5XX = "DEFAULT_5XX"

	defaultGatewayTemplate = `{"message":$context.error.messageString}`
)

var gatewayResponses = collection[*apigatewayv1.GatewayResponse]{
	statev1.Type_TYPE_GATEWAY_RESPONSE, (*statev1.Record).GetGatewayResponse, (*apigatewayv1.GatewayResponse).GetResponseType, byCreation,
}

// gatewayResponse returns the API's effective response for a type: the customized response for that type if
// there is one, then a customized DEFAULT_4XX or DEFAULT_5XX, and finally AWS's default.
func (a *restAPI) gatewayResponse(kind string) *apigatewayv1.GatewayResponse {
	if own := a.child(statev1.Type_TYPE_GATEWAY_RESPONSE, kind).GetGatewayResponse(); own != nil {
		return own
	}
	out := &apigatewayv1.GatewayResponse{
		ResponseType:       new(kind),
		StatusCode:         given(new(gatewayStatus[kind])),
		ResponseParameters: &awsv1.StringMap{},
		ResponseTemplates:  &awsv1.StringMap{Entries: map[string]string{"application/json": defaultGatewayTemplate}},
		DefaultResponse:    new(true),
	}
	family := default4XX
	if strings.HasPrefix(gatewayStatus[kind], "5") {
		family = default5XX
	}
	if common := a.child(statev1.Type_TYPE_GATEWAY_RESPONSE, family).GetGatewayResponse(); common != nil && gatewayStatus[kind] != "" {
		out.ResponseParameters, out.ResponseTemplates = common.ResponseParameters, common.ResponseTemplates
		if common.StatusCode != nil {
			out.StatusCode = common.StatusCode
		}
	}
	return out
}

func (s *server) PutGatewayResponse(
	ctx context.Context, req *apigatewayv1.PutGatewayResponseRequest,
) (*apigatewayv1.GatewayResponse, error) {
	return service.Create(ctx, s.cfg, req, inAPI(req.GetRestApiId(), nil, func(
		a *restAPI,
	) (*service.Decision[*apigatewayv1.GatewayResponse], error) {
		var err error
		made := &apigatewayv1.GatewayResponse{
			ResponseType:    new(req.GetResponseType()),
			StatusCode:      req.StatusCode,
			DefaultResponse: new(false),
		}
		if made.StatusCode == nil {
			made.StatusCode = given(new(gatewayStatus[req.GetResponseType()]))
		}
		if made.ResponseParameters, err = withoutNulls(req.GetResponseParameters(), "responseParameters"); err != nil {
			return nil, err
		}
		if made.ResponseTemplates, err = withoutNulls(req.GetResponseTemplates(), "responseTemplates"); err != nil {
			return nil, err
		}
		if len(made.ResponseTemplates.GetEntries()) == 0 {
			made.ResponseTemplates = &awsv1.StringMap{Entries: map[string]string{"application/json": defaultGatewayTemplate}}
		}
		if err := checkGatewayResponse(made); err != nil {
			return nil, err
		}
		return decided(a.change(gatewayResponses.record(a.who, a.GetId(), made)), made), nil
	}))
}

// withoutNulls converts a map from a request. Like AWS, it rejects null and empty values.
func withoutNulls(m *awsv1.NullableStringMap, member string) (*awsv1.StringMap, error) {
	out := &awsv1.StringMap{}
	for key, value := range m.GetEntries() {
		if value.GetValue() == "" {
			return nil, errNullInResponse(member)
		}
		if out.Entries == nil {
			out.Entries = make(map[string]string)
		}
		out.Entries[key] = value.GetValue()
	}
	return out, nil
}

func errNullInResponse(member string) error {
	return apierr.BadRequest("Invalid null or empty value in %s", member)
}

func checkGatewayResponse(m *apigatewayv1.GatewayResponse) error {
	templates := make(map[string]*awsv1.NullableString)
	for contentType, t := range m.GetResponseTemplates().GetEntries() {
		templates[contentType] = &awsv1.NullableString{Value: new(t)}
	}
	// Gateway response templates do not use the mapping template language, so any string is valid.
	if err := checkTexts(templates, func(string) error { return nil }); err != nil {
		return err
	}
	return checkMappings(m.GetResponseParameters().GetEntries(), func(destination, source string) string {
		if _, _, ok := cutParameter(destination, "gatewayresponse.", "header"); !ok {
			return "Invalid mapping expression specified: " + destination
		}
		if !isGeneralSource(source) && !isRequestParameter(source) {
			return "Invalid mapping expression specified: " + source
		}
		return ""
	})
}

func (s *server) GetGatewayResponse(
	ctx context.Context, req *apigatewayv1.GetGatewayResponseRequest,
) (*apigatewayv1.GatewayResponse, error) {
	a, err := s.readAPI(ctx, req.GetRestApiId(), nil)
	if err != nil {
		return nil, err
	}
	return a.gatewayResponse(req.GetResponseType()), nil
}

// GetGatewayResponses returns all types in one page, unless a limit is given.
func (s *server) GetGatewayResponses(
	ctx context.Context, req *apigatewayv1.GetGatewayResponsesRequest,
) (*apigatewayv1.GetGatewayResponsesResponse, error) {
	a, err := s.readAPI(ctx, req.GetRestApiId(), nil)
	if err != nil {
		return nil, err
	}
	kinds, position, err := listPage(slices.Collect(maps.Keys(gatewayStatus)), func(kind string) string {
		return kind
	}, req.Limit, req.Position)
	if err != nil {
		return nil, err
	}
	out := &apigatewayv1.GetGatewayResponsesResponse{Position: position}
	for _, kind := range kinds {
		out.Item = append(out.Item, a.gatewayResponse(kind))
	}
	return out, nil
}

func (s *server) DeleteGatewayResponse(ctx context.Context, req *apigatewayv1.DeleteGatewayResponseRequest) (*apigatewayv1.Empty, error) {
	return service.Change(ctx, s.cfg, req, inAPI(req.GetRestApiId(), nil, func(a *restAPI) (*service.Decision[*apigatewayv1.Empty], error) {
		record := a.child(statev1.Type_TYPE_GATEWAY_RESPONSE, req.GetResponseType())
		if record == nil {
			return nil, apierr.NotFound("Gateway response type not defined on api")
		}
		return service.NewDecision(a.remove(record), &apigatewayv1.Empty{}), nil
	}))
}

// UpdateGatewayResponse patches a gateway response. If the type is not customized yet, the patch applies to
// the API's effective response for that type.
func (s *server) UpdateGatewayResponse(
	ctx context.Context, req *apigatewayv1.UpdateGatewayResponseRequest,
) (*apigatewayv1.GatewayResponse, error) {
	return service.Change(ctx, s.cfg, req, inAPI(req.GetRestApiId(), nil, func(
		a *restAPI,
	) (*service.Decision[*apigatewayv1.GatewayResponse], error) {
		before := a.gatewayResponse(req.GetResponseType())
		after, err := gatewayResponsePatch.apply(before, req.GetPatchOperations())
		if err != nil {
			return nil, err
		}
		if proto.Equal(before, after) {
			return decided(nil, after), nil
		}
		after.DefaultResponse = new(false)
		if err := checkGatewayResponse(after); err != nil {
			return nil, err
		}
		return decided(a.change(gatewayResponses.record(a.who, a.GetId(), after)), after), nil
	}))
}

var gatewayResponsePatch = classicTable([]patchRow[*apigatewayv1.GatewayResponse]{
	{"/statusCode", opsReplace, func(m *apigatewayv1.GatewayResponse, p *patch) error {
		if len(p.value) != 3 || p.value[0] < '1' || p.value[0] > '5' || strings.Trim(p.value, "0123456789") != "" {
			return apierr.BadRequest("Invalid status code specified: %s", p.value)
		}
		m.StatusCode = new(p.value)
		return nil
	}},
	{"/responseParameters/{}", opsEdit, gatewayResponseEntries(
		"responseParameters",
		errNoParameter,
		func(m *apigatewayv1.GatewayResponse) **awsv1.StringMap { return &m.ResponseParameters },
	)},
	{"/responseTemplates/{}", opsEdit, gatewayResponseEntries(
		"responseTemplates",
		errNoContentType,
		func(m *apigatewayv1.GatewayResponse) **awsv1.StringMap { return &m.ResponseTemplates },
	)},
})

// gatewayResponseEntries returns a patch function for the entries of a map field. The map stays present
// even when it is empty.
func gatewayResponseEntries(
	member string, missing func(*patch) error, of func(*apigatewayv1.GatewayResponse) **awsv1.StringMap,
) func(*apigatewayv1.GatewayResponse, *patch) error {
	entries := stringEntries(of)
	entries.missing = missing
	entries.parse = func(s string) (string, error) {
		if s == "" {
			return "", errNullInResponse(member)
		}
		return s, nil
	}
	entries.set = func(m *apigatewayv1.GatewayResponse, list map[string]string) {
		*of(m) = &awsv1.StringMap{Entries: list}
	}
	return entries.apply
}
