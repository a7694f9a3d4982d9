package admin

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// resolveSubject checks the subject, such as an API or a DNS name, by which a client filters DNS changes.
// It replaces an API's name by the API's ID. It rejects a subject that matches no resource, so that a typo
// is not reported as "no changes". A DNS name is always accepted, because a valid name may simply have no
// changes.
func (a *server) resolveSubject(v *state.View, c service.Caller, subject string) (string, error) {
	if subject == "" {
		return "", nil
	}
	name := lookup.CanonicalName(subject)
	hasName := func(r *statev1.RecordChange) bool { return r.GetName() == name }
	partOfName := false
	for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
		change := r.GetDnsChange()
		isID := change.GetSubject() == subject || change.GetId() == strings.TrimPrefix(subject, "/change/")
		if isID || slices.ContainsFunc(change.GetRecords(), hasName) {
			return subject, nil
		}
		partOfName = partOfName || concerns(change, subject)
	}
	api, err := a.scope(v, c).API(subject)
	switch {
	case err == nil:
		return api.GetKey().GetId(), nil
	case !lookup.IsNotFound(err):
		return "", err
	case partOfName, strings.Contains(subject, "."), v.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", subject) != nil:
		return subject, nil
	}
	return "", apierr.NotFound("%q is not the id or name of an API, the id of an endpoint or a change, or part of a "+
		"DNS name that has changed; `postern api list` lists the APIs", subject)
}
