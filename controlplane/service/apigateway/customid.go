package apigateway

import (
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// customID is the tag that sets the ID of a new API, so that tests and compose files can know its URL in
// advance. LocalStack uses the same tag.
const customID = "_custom_id_"

// newAPIID returns the ID for a new API. Choosing an ID is not allowed when authentication is on, because
// different people then share the cluster.
func (s *server) newAPIID(v *state.View, region string, tags map[string]string) (string, error) {
	id, chosen := tags[customID]
	if !chosen || s.cfg.Guarded {
		return s.unusedAPIID(v), nil
	}
	if len(id) != apiIDLength || strings.Trim(id, "abcdefghijklmnopqrstuvwxyz0123456789") != "" {
		return "", apierr.BadRequest("Invalid tag %s specified: the ID of an API has %d lower-case letters and digits",
			customID, apiIDLength)
	}
	if v.Find(statev1.Type_TYPE_REST_API, region, id) != nil {
		return "", apierr.AlreadyExists(apierr.New(apierr.KindConflict, "", "An API with the ID %s exists already", id))
	}
	if other := v.Find(statev1.Type_TYPE_REST_API, "", id); other != nil {
		return "", apierr.AlreadyExists(apierr.New(apierr.KindConflict, "",
			"An API with the ID %s exists already in %s. IDs are unique across regions, so give the tag %s another value in each region",
			id, other.GetKey().GetRegion(), customID))
	}
	return id, nil
}
