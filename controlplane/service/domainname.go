package service

import (
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// NoDomainName is AWS's message for an unknown custom domain name.
const NoDomainName = "Invalid domain name identifier specified"

// FindDomainName returns the record of a caller's custom domain name. The ID is empty for a public name.
func FindDomainName(v *state.View, who Caller, name, id string) (*statev1.Record, error) {
	record := v.Get(who.Key(statev1.Type_TYPE_DOMAIN_NAME, routing.DomainID(name, id)))
	switch {
	case record != nil && !strings.Contains(name, "+"):
		return record, nil
	case id == "" && v.HasAny(statev1.Type_TYPE_DOMAIN_NAME, who.Account, who.Region, name+"+"):
		return nil, apierr.NotFound(NoDomainName+": %s is a private domain name, so the request needs its domainNameId "+
			"(--domain-name-id), which GetDomainNames lists", name)
	}
	return nil, apierr.NotFound(NoDomainName)
}
