package ssm

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func (s *server) GetParametersByPath(
	ctx context.Context, req *ssmv1.GetParametersByPathRequest,
) (*ssmv1.GetParametersByPathResponse, error) {
	depth := "OneLevel"
	if req.GetRecursive() {
		depth = "Recursive"
	}
	pathFilter := &ssmv1.ParameterStringFilter{Key: new("Path"), Option: &depth, Values: []string{req.GetPath()}}
	filters := append(slices.Clone(req.GetParameterFilters()), pathFilter)
	page, next, err := s.page(ctx, filters, cmp.Or(req.GetMaxResults(), 10), req.GetNextToken())
	if err != nil {
		return nil, err
	}
	answer := &ssmv1.GetParametersByPathResponse{NextToken: next}
	for _, r := range page {
		p, err := s.shown(service.CallerOf(ctx), r, "", req.WithDecryption)
		if err != nil {
			return nil, err
		}
		answer.Parameters = append(answer.Parameters, p)
	}
	return answer, nil
}

func (s *server) DescribeParameters(ctx context.Context, req *ssmv1.DescribeParametersRequest) (*ssmv1.DescribeParametersResponse, error) {
	filters := slices.Clone(req.GetParameterFilters())
	for _, f := range req.GetFilters() {
		filters = append(filters, &ssmv1.ParameterStringFilter{Key: f.Key, Values: f.GetValues()})
	}
	page, next, err := s.page(ctx, filters, cmp.Or(req.GetMaxResults(), 50), req.GetNextToken())
	if err != nil {
		return nil, err
	}
	answer := &ssmv1.DescribeParametersResponse{NextToken: next}
	for _, r := range page {
		p := r.GetParameter().GetVersion()
		answer.Parameters = append(answer.Parameters, &ssmv1.ParameterMetadata{
			Name:             p.Name,
			Arn:              new(arnOf(service.CallerOf(ctx), p.GetName())),
			Type:             p.Type,
			KeyId:            p.KeyId,
			LastModifiedDate: p.LastModifiedDate,
			LastModifiedUser: p.LastModifiedUser,
			Description:      p.Description,
			AllowedPattern:   p.AllowedPattern,
			Version:          p.Version,
			Tier:             p.Tier,
			DataType:         p.DataType,
		})
	}
	return answer, nil
}

// page returns the parameters that match all filters, sorted by name. The token for the next page is the
// last name returned.
func (s *server) page(
	ctx context.Context, filters []*ssmv1.ParameterStringFilter, n int32, after string,
) ([]*statev1.Record, *string, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, nil, err
	}
	for _, f := range filters {
		if _, err := matches(f, &statev1.Parameter{}); err != nil {
			return nil, nil, err
		}
	}
	c := service.CallerOf(ctx)
	var all []*statev1.Record
	candidates := v.List(statev1.Type_TYPE_PARAMETER, c.Account, c.Region, "")
	if slices.ContainsFunc(filters, selectsPublic) {
		candidates = maps.Values(publicParameters(c.Region))
	}
	for r := range candidates {
		if !slices.ContainsFunc(filters, func(f *ssmv1.ParameterStringFilter) bool { ok, _ := matches(f, r.GetParameter()); return !ok }) {
			all = append(all, r)
		}
	}
	id := func(r *statev1.Record) string { return r.GetKey().GetId() }
	page, next := service.Page(all, id, after, int(n))
	return page, next, nil
}

// matches reports whether a parameter passes a filter. It returns an error if the filter is invalid.
func matches(f *ssmv1.ParameterStringFilter, p *statev1.Parameter) (bool, error) {
	var has string
	switch key := f.GetKey(); {
	case key == "Path":
		if option := cmp.Or(f.GetOption(), "OneLevel"); option != "OneLevel" && option != "Recursive" {
			return false, badOption(option)
		}
		return slices.ContainsFunc(f.GetValues(), func(path string) bool {
			return below(path, p.GetVersion().GetName(), f.GetOption() == "Recursive")
		}), nil
	case key == "Name":
		// The leading slash is optional.
		has = strings.TrimPrefix(p.GetVersion().GetName(), "/")
	case key == "Type":
		has = p.GetVersion().GetType()
	case key == "KeyId":
		has = p.GetVersion().GetKeyId()
	case key == "Tier":
		has = p.GetVersion().GetTier()
	case key == "DataType":
		has = p.GetVersion().GetDataType()
	case strings.HasPrefix(key, "tag:"):
		i := slices.IndexFunc(p.GetTags(), func(t *ssmv1.Tag) bool { return "tag:"+t.GetKey() == key })
		if i < 0 {
			return false, nil
		}
		if len(f.GetValues()) == 0 {
			return true, nil
		}
		has = p.GetTags()[i].GetValue()
	default:
		return false, apierr.New(apierr.KindInvalid, "InvalidFilterKey", "The filter key %s is not valid.", key)
	}
	test, ok := map[string]func(s, value string) bool{
		"": func(s, value string) bool { return s == value }, "Equals": func(s, value string) bool { return s == value },
		"BeginsWith": strings.HasPrefix, "Contains": strings.Contains,
	}[f.GetOption()]
	if !ok {
		return false, badOption(f.GetOption())
	}
	return slices.ContainsFunc(f.GetValues(), func(value string) bool {
		if f.GetKey() == "Name" {
			value = strings.TrimPrefix(value, "/")
		}
		return test(has, value)
	}), nil
}

func badOption(option string) error {
	return apierr.New(apierr.KindInvalid, "InvalidFilterOption", "The filter option %s is not valid.", option)
}

// below reports whether a name is directly under a path or, if deep is true, at any level under it.
func below(path, name string, deep bool) bool {
	rest, ok := strings.CutPrefix("/"+strings.TrimPrefix(name, "/"), strings.TrimSuffix(path, "/")+"/")
	return ok && (deep || !strings.Contains(rest, "/"))
}

func (s *server) GetParameterHistory(
	ctx context.Context, req *ssmv1.GetParameterHistoryRequest,
) (*ssmv1.GetParameterHistoryResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	c := service.CallerOf(ctx)
	current, _, err := find(v, c, req.GetName())
	if err != nil {
		return nil, err
	}
	id := func(r *statev1.Record) string {
		return versionID("", r.GetParameter().GetVersion().GetVersion())
	}
	page, next := service.Page(versions(v, c, current), id, req.GetNextToken(), int(cmp.Or(req.GetMaxResults(), 50)))
	answer := &ssmv1.GetParameterHistoryResponse{NextToken: next}
	for _, r := range page {
		p := proto.CloneOf(r.GetParameter().GetVersion())
		value, err := s.value(c, r.GetParameter(), req.WithDecryption)
		if err != nil {
			return nil, apierr.Internal("value of parameter %s: %v", p.GetName(), err)
		}
		p.Value = &value
		answer.Parameters = append(answer.Parameters, p)
	}
	return answer, nil
}
