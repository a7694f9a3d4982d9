package lookup

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/route/destination"
	"github.com/posternhq/postern/internal/requestfeed"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// API looks up an API by ID, or by name if the name is unique.
func (s Scope) API(name string) (*statev1.Record, error) {
	// With authentication, an account sees only its own APIs. The operator's account sees all APIs.
	visible := func(r *statev1.Record) bool {
		return !s.Config.Guarded || r.GetKey().GetAccount() == s.Caller.Account || s.Caller.Account == identity.Operator(s.View)
	}
	if r := s.View.Find(statev1.Type_TYPE_REST_API, "", name); r != nil && visible(r) {
		return r, nil
	}
	var found []*statev1.Record
	var names []string
	for r := range s.View.All(statev1.Type_TYPE_REST_API) {
		if !visible(r) {
			continue
		}
		names = append(names, r.GetRestApi().GetName())
		if own := r.GetRestApi().GetName(); name == own || name == r.GetKey().GetRegion()+"/"+own {
			found = append(found, r)
		}
	}
	isOfLoad := func(r *statev1.Record) bool { return r.GetRestApi().GetTags().GetEntries()[requestfeed.LoadTag] != "" }
	if own := slices.DeleteFunc(slices.Clone(found), isOfLoad); len(own) > 0 {
		found = own
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		labelled, err := label.Of(s.View, label.API, visible).Find(name)
		if err != nil {
			return nil, err
		}
		if labelled != nil {
			return labelled.Record, nil
		}
		if len(names) == 0 {
			return nil, apierr.NotFound("there is no API yet")
		}
		slices.Sort(names)
		return nil, apierr.NotFound("there is no API with the id or the name %q. There are %s", name, few(names))
	}
	var ids []string
	for _, r := range found {
		ids = append(ids, r.GetRestApi().GetId()+" in "+r.GetKey().GetRegion())
	}
	return nil, apierr.BadRequest("several APIs have the name %q: use the id of one of them, %s", name, few(ids))
}

// Stage returns a stage of an API.
func Stage(v *state.View, api *statev1.Record, name string) (*apigatewayv1.Stage, error) {
	id := api.GetRestApi().GetId()
	var names []string
	for r := range v.List(statev1.Type_TYPE_STAGE, api.GetKey().GetAccount(), api.GetKey().GetRegion(), id+"/") {
		names = append(names, r.GetStage().GetStageName())
		if r.GetStage().GetStageName() == name {
			return r.GetStage(), nil
		}
	}
	if len(names) == 0 {
		return nil, apierr.NotFound("API %s has no stage: deploy it first", id)
	}
	return nil, apierr.NotFound("API %s has no stage %q. It has %s", id, name, few(names))
}

// few formats a list of names for a message. It shows only the first few names, followed by the number of
// remaining names.
func few(names []string) string {
	const shown = 8
	if names = slices.Compact(names); len(names) > shown {
		return strings.Join(names[:shown], ", ") + fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return strings.Join(names, ", ")
}

// Destination parses a target. The result is empty if the whole target is the name of an API.
func (s Scope) Destination(text string) destination.Destination {
	isAPI := func(name string) bool {
		_, err := s.API(name)
		return !IsNotFound(err)
	}
	if strings.Contains(text, "/") && !strings.Contains(text, "://") && isAPI(text) {
		return destination.Destination{}
	}
	return destination.Parse(text, isAPI)
}

// DefaultHost returns an API's execute-api name.
func DefaultHost(api *statev1.Record) string {
	return api.GetKey().GetId() + "." + dnschange.APIDomain(api.GetKey().GetRegion())
}

// IsPrivate reports whether an API has the endpoint type PRIVATE.
func IsPrivate(api *statev1.Record) bool {
	return slices.Contains(api.GetRestApi().GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE")
}
