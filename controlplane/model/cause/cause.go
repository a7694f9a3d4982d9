// Package cause finds in the configuration why a request was refused, or why a name does not resolve. An edge or a DNS
// server can report only the symptom, because it has only what is deployed. The cause is often something else, such as
// a policy that was saved but not deployed, or an endpoint that was never associated.
//
// The package is pure: the result depends only on a View.
package cause

import (
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Finder looks for causes. Each cause is one or more full sentences, and includes the fix.
type Finder struct {
	View *state.View
	// Account is the only account whose objects the causes may describe. If it is empty, they may describe all.
	Account string
}

// visible returns r, or nil if the causes may not describe r.
func (f Finder) visible(r *statev1.Record) *statev1.Record {
	if f.Account != "" && r.GetKey().GetAccount() != f.Account {
		return nil
	}
	return r
}

// find returns the visible record with an ID, in any account and region, or nil.
func (f Finder) find(t statev1.Type, id string) *statev1.Record {
	return f.visible(f.View.Find(t, "", id))
}

// children returns the records of a type that belong to an API or a domain name.
func (f Finder) children(parent *statev1.Record, t statev1.Type) []*statev1.Record {
	k := parent.GetKey()
	return slices.Collect(f.View.List(t, k.GetAccount(), k.GetRegion(), k.GetId()+"/"))
}

// child returns one record that belongs to an API, or nil.
func (f Finder) child(parent *statev1.Record, t statev1.Type, id string) *statev1.Record {
	k := parent.GetKey()
	return f.View.Get(state.Key{Type: t, Account: k.GetAccount(), Region: k.GetRegion(), ID: k.GetId() + "/" + id})
}

// domains returns the visible custom domain names with a name.
func (f Finder) domains(name string) []*statev1.Record {
	var all []*statev1.Record
	for r := range f.View.FindPrefix(statev1.Type_TYPE_DOMAIN_NAME, "", name) {
		if f.visible(r).GetDomainName().GetDomain().GetDomainName() == name && name != "" {
			all = append(all, r)
		}
	}
	return all
}

func isPrivate(api *apigatewayv1.RestApi) bool {
	return slices.Contains(api.GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE")
}
