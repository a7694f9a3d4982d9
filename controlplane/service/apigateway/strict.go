package apigateway

import (
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/tlspolicy"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// This file holds the checks that apply only in strict mode. Without it, package leniency reports the same problems as
// warnings.

// requireAccessMode refuses an enhanced security policy without an endpoint access mode.
func requireAccessMode(v *state.View, a *apigatewayv1.RestApi) error {
	if v.Settings().GetStrict() && tlspolicy.Policy(a.GetSecurityPolicy()).Enhanced() && a.GetEndpointAccessMode() == "" {
		return apierr.BadRequest("Endpoint access mode is required for the specified security policy: set endpointAccessMode to %s or %s",
			accessBasic, accessStrict)
	}
	return nil
}

// requireCertificate refuses a new domain name without a certificate.
func requireCertificate(v *state.View, d *statev1.DomainName) error {
	domain := d.GetDomain()
	if v.Settings().GetStrict() && domain.GetCertificateArn() == "" && domain.GetRegionalCertificateArn() == "" && d.GetCertificate() == nil {
		return apierr.BadRequest("A certificate was not provided for the endpoint type %s.",
			domain.GetEndpointConfiguration().GetTypes().GetValues()[0])
	}
	return nil
}

// useDomainCertificate refuses a domain name whose certificate belongs to another account or does not cover the
// name. In every mode, it makes txn rewrite the certificate's record, so that a concurrent deletion conflicts.
func useDomainCertificate(v *state.View, who service.Caller, d *apigatewayv1.DomainName, txn *statev1.Txn) error {
	r, err := balancing.DomainCertificate(v, who.Account, d)
	if err != nil && v.Settings().GetStrict() {
		return apierr.BadRequest("Invalid certificate: %v. Request one for this name with `aws acm request-certificate`.", err)
	}
	if r != nil {
		txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
		txn.Puts = append(txn.Puts, state.NewRecord(state.KeyOf(r.GetKey()), r.GetAcmCertificate()))
	}
	return nil
}

// lacksBalancer reports whether a new VPC link must fail because its load balancer does not exist.
func lacksBalancer(v *state.View, who service.Caller, arn string) bool {
	return v.Settings().GetStrict() && !balancing.IsLinkTarget(v, who.Account, who.Region, arn)
}

// requireOwnTarget refuses an integration whose integrationTarget belongs to another account.
func requireOwnTarget(v *state.View, who service.Caller, in *apigatewayv1.Integration) error {
	if !v.Settings().GetStrict() || in.GetConnectionType() != "VPC_LINK" {
		return nil
	}
	if err := balancing.CheckTargetOwner(who.Account, in.GetIntegrationTarget()); err != nil {
		return apierr.BadRequest("Invalid integrationTarget: %v. Name a load balancer of this account.", err)
	}
	return nil
}
