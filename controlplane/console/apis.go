package console

import (
	"slices"
	"strings"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// shownAPIs is the maximum number of APIs in the list. Users find the rest with the filter.
const shownAPIs = 200

// apis lists the APIs of the account and region.
func (v *visit) apis() error {
	var data struct {
		APIs     []*apigatewayv1.RestApi
		Filter   string
		Found    int
		All      int
		Create   form
		Warnings awsWarnings
	}
	all, err := v.allAPIs()
	if err != nil {
		return err
	}
	endpoints, err := v.endpoints()
	if err = v.without(err); err != nil {
		return err
	}
	if data.Warnings, err = v.warningsAbout(""); err != nil {
		return err
	}
	data.Filter, data.All = strings.TrimSpace(v.r.FormValue("filter")), len(all)
	wanted := strings.ToLower(data.Filter)
	data.APIs = slices.DeleteFunc(all, func(a *apigatewayv1.RestApi) bool {
		return !strings.Contains(strings.ToLower(a.GetName()+" "+a.GetId()+" "+a.GetDescription()), wanted)
	})
	data.Found = len(data.APIs)
	data.APIs = data.APIs[:min(len(data.APIs), shownAPIs)]
	data.Create = form{
		As:         v.User,
		Operations: []string{"apigateway create-rest-api"},
		Fields: []field{
			{Name: "name", Label: "API name", Required: true},
			{Name: "description", Label: "Description"},
			{
				Name:    "endpoint_configuration.types",
				Label:   "API endpoint type",
				Kind:    "choice",
				Options: options("PRIVATE", "REGIONAL", "EDGE"),
			},
			{
				Name:    "endpoint_configuration.vpc_endpoint_ids",
				Label:   "VPC endpoints that get a dedicated DNS name for the API",
				Kind:    "choices",
				Options: endpointOptions(endpoints),
			},
		},
		Submit: "Create API", Next: Prefix + "apis/{id}",
	}
	return v.show("apis", frame{Title: "APIs", Live: "rest-api", Data: data})
}

// allAPIs returns the APIs of the account and region, sorted by name.
func (v *visit) allAPIs() ([]*apigatewayv1.RestApi, error) {
	all, err := pages(func(position *string) ([]*apigatewayv1.RestApi, string, error) {
		answer, err := v.gateway.GetRestApis(v.ctx, &apigatewayv1.GetRestApisRequest{Limit: mostListed, Position: position})
		return answer.GetItem(), answer.GetPosition(), err
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b *apigatewayv1.RestApi) int {
		return strings.Compare(strings.ToLower(a.GetName()), strings.ToLower(b.GetName()))
	})
	return all, nil
}

// options returns choices whose labels equal their values.
func options(values ...string) (list []option) {
	for _, value := range values {
		list = append(list, option{Value: value, Label: value})
	}
	return list
}
