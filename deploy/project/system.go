package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/aws/partition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// resources lists what a cluster has, in all accounts and regions.
type resources []*adminv1.Label

func listResources(ctx context.Context, admin adminv1.AdminClient) (resources, error) {
	response, err := admin.ListLabels(ctx, &adminv1.ListLabelsRequest{WithUnlabeled: true})
	return response.GetLabels(), err
}

func (all resources) where(keep func(*adminv1.Label) bool) resources {
	return slices.DeleteFunc(slices.Clone(all), func(r *adminv1.Label) bool { return !keep(r) })
}

func (all resources) ofKind(kind label.Kind) resources {
	return all.where(func(r *adminv1.Label) bool { return r.GetKind() == string(kind) })
}

// named returns the resources of a kind that have an ID, a label or a name.
func (all resources) named(kind label.Kind, name string) resources {
	return all.ofKind(kind).where(func(r *adminv1.Label) bool {
		return r.GetId() == name || r.GetLabel() == name || slices.Contains(r.GetNames(), name)
	})
}

// one returns the only resource of a kind with a name.
func (all resources) one(kind label.Kind, name string) (*adminv1.Label, error) {
	found := all.named(kind, name)
	noun := strings.ReplaceAll(string(kind), "-", " ")
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("no %s has the name %s; there are %s", noun, name, all.ofKind(kind).list())
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("more than one %s has the name %s: %s", noun, name, found.list())
}

func (all resources) list() string {
	var names []string
	for _, r := range all {
		names = append(names, cmp.Or(r.GetLabel(), r.GetId()))
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

// System is what a program needs in order to call the APIs of a cluster.
type System struct {
	from      string
	resources resources
	// urls maps the name of a variable to the URLs of the stages that would get this name.
	urls map[string][]string
	// reserved lists the variable that each API would get if it had one stage.
	reserved []string
}

// Describe looks at a cluster. from is the place that the user has chosen for programs, or "".
func Describe(ctx context.Context, admin adminv1.AdminClient, from string) (*System, error) {
	all, err := listResources(ctx, admin)
	s := &System{from: from, resources: all, urls: map[string][]string{}}
	for _, api := range all.ofKind(label.API) {
		stages := api.GetStages()
		if len(stages) > 1 {
			stages = slices.DeleteFunc(stages, func(stage string) bool { return stage == extraStageOfSAM })
		}
		// The user's own value is dropped even if no stage gets the plain name.
		plain := variableName(api.GetName() + "_URL")
		s.reserved = append(s.reserved, plain)
		for _, stage := range stages {
			name := plain
			if len(stages) > 1 {
				name = variableName(api.GetName() + "_" + stage + "_URL")
			}
			s.urls[name] = append(s.urls[name], "https://"+all.hostOf(api)+"/"+stage)
		}
	}
	return s, err
}

// extraStageOfSAM is the stage that SAM adds to the declared one, unless the template has an OpenApiVersion.
const extraStageOfSAM = "Stage"

// hostOf returns an API's default name, unless that name needs private DNS which none of the API's endpoints has.
func (all resources) hostOf(api *adminv1.Label) string {
	associated := all.ofKind(label.Endpoint).where(func(e *adminv1.Label) bool { return slices.Contains(api.GetEndpoints(), e.GetId()) })
	name := api.GetId()
	if len(associated) > 0 && !slices.ContainsFunc(associated, (*adminv1.Label).GetHasPrivateDns) {
		name += "-" + associated[0].GetId()
	}
	return name + "." + partition.APIDomain(api.GetRegion())
}

// variableName converts a text such as "Pet store_URL" to PET_STORE_URL.
func variableName(text string) string {
	isOther := func(c rune) bool { return (c < 'A' || c > 'Z') && (c < '0' || c > '9') }
	name := strings.Join(strings.FieldsFunc(strings.ToUpper(text), isOther), "_")
	if name[0] <= '9' {
		return "_" + name
	}
	return name
}

// From returns the place where a program runs: the user's choice, the only VPC with an endpoint for execute-api, or else
// the default VPC.
func (s *System) From() (string, error) {
	if s.from != "" {
		return s.from, nil
	}
	vpcs := s.resources.ofKind(label.VPC).where(func(vpc *adminv1.Label) bool {
		return slices.ContainsFunc(s.resources, func(r *adminv1.Label) bool { return r.GetServesApis() && r.GetVpc() == vpc.GetId() })
	})
	switch len(vpcs) {
	case 0:
		return "default", nil
	case 1:
		return vpcs[0].GetId(), nil
	}
	return "", fmt.Errorf("several VPCs have an endpoint for execute-api: %s; choose one with --from, or with the key from in %s",
		vpcs.list(), DefaultFile)
}

// WithURLs returns an environment with a variable for each stage's URL. The user's own value is dropped even if several
// stages would get the name, because it could point to production.
func (s *System) WithURLs(environment []string) []string {
	variables := clientenv.Parse(environment)
	variables.Delete(s.reserved...)
	for name, urls := range s.urls {
		if variables.Delete(name); len(urls) == 1 {
			variables[name] = urls[0]
		}
	}
	return variables.List()
}

// HasAPI reports whether any API has a stage. s may be nil.
func (s *System) HasAPI() bool { return s != nil && len(s.urls) > 0 }

// URLs returns the URLs of all stages, in order.
func (s *System) URLs() []string {
	return slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(s.urls))...)))
}

// URL returns the URL of the only stage.
func (s *System) URL() (string, error) {
	all := s.URLs()
	switch len(all) {
	case 0:
		return "", errors.New("{{url}} stands for an API, but none is deployed; name an OpenAPI definition, a template or a project")
	case 1:
		return all[0], nil
	}
	return "", fmt.Errorf("{{url}} needs a single stage, but there are %d; let the program read one of the variables %s",
		len(all), strings.Join(slices.Sorted(maps.Keys(s.urls)), ", "))
}

// Variables returns the variables of the URLs, in the form NAME=URL.
func (s *System) Variables() []string { return slices.Sorted(slices.Values(s.WithURLs(nil))) }
