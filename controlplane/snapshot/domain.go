package snapshot

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/controlplane/state"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const kindDomain = "domain"

// updateDomainResource publishes the resource for a custom domain name with its mappings. r is nil if the domain name was
// deleted.
func (b *Builder) updateDomainResource(v *state.View, k state.Key, r *statev1.Record) {
	if k.Account == "" {
		// A record without an account only reserves the domain name, so edges need nothing from it.
		return
	}
	id := k.Region + ":" + k.ID
	b.updateRoutingRulesResource(v, id, r)
	d := r.GetDomainName().GetDomain()
	if d == nil {
		b.SetResource(kindDomain+"/"+id, "", nil)
		return
	}
	m := &edgev1.Domain{
		Id: id, Name: d.GetDomainName(), Account: k.Account, Region: k.Region,
		EndpointType: strings.Join(d.GetEndpointConfiguration().GetTypes().GetValues(), ","),
		Policy:       d.GetPolicy(),
		Mappings:     routing.ActiveMappings(v, r),

		SecurityPolicy: enhancedPolicyOrEmpty(d.GetSecurityPolicy()),
	}
	if d.DomainNameId != nil {
		for r := range v.FindPrefix(statev1.Type_TYPE_DOMAIN_NAME_ACCESS_ASSOCIATION, k.Region, k.ID+"/") {
			m.VpcEndpointIds = append(m.VpcEndpointIds, r.GetDomainNameAccessAssociation().GetAssociation().GetAccessAssociationSource())
		}
		slices.Sort(m.VpcEndpointIds)
	}
	if c := r.GetDomainName().GetCertificate(); c != nil && b.cfg.Keyring != nil {
		key, err := identity.CertificateKey.Open(b.cfg.Keyring, k.Account, k.Region, k.ID, c.GetPrivateKey())
		if err != nil {
			b.cfg.Logger.Warn("can't decrypt the key of a domain name's certificate; edges will use a certificate from the cluster's CA",
				"domain", d.GetDomainName(), "error", err)
		} else {
			m.Certificate, m.PrivateKey = c.GetChain(), key
		}
	}
	b.SetResource(kindDomain+"/"+id, "", m)
}

// updateRoutingRulesResource publishes the rules that a domain name uses.
func (b *Builder) updateRoutingRulesResource(v *state.View, id string, domain *statev1.Record) {
	name := "routingrules/" + id
	if rules := routing.StoredRules(v, domain); len(rules) > 0 && routing.Mode(domain).UsesRules() {
		b.SetResource(name, "", &edgev1.RoutingRules{Id: id, Rules: rules})
	} else {
		b.SetResource(name, "", nil)
	}
}
