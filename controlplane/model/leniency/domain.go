package leniency

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/tlspolicy"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the leniencies of custom domain names.
const (
	DomainCertificate Kind = "domain-certificate"
	RegionalName      Kind = "regional-name"
	ReservedPath      Kind = "reserved-path"
)

// domainNames finds the custom domain names that would not work on AWS as they do here.
func domainNames(v *state.View, within scope) []Finding {
	var found []Finding
	for r := range records(v, statev1.Type_TYPE_DOMAIN_NAME, within) {
		d, k := r.GetDomainName().GetDomain(), r.GetKey()
		if d == nil {
			// The record only reserves a name.
			continue
		}
		name := d.GetDomainName()
		add := func(kind Kind, format string, args ...any) {
			found = append(found, Finding{
				Kind:    kind,
				Subject: state.KeyOf(k),
				Related: []string{name, d.GetDomainNameArn()},
				Message: fmt.Sprintf(format, args...),
			})
		}
		arn := balancing.DomainCertificateARN(d)
		switch certificate, err := balancing.DomainCertificate(v, k.GetAccount(), d); {
		case err != nil:
			add(DomainCertificate, "AWS refuses to create the domain name %s, because %v. "+
				"Request a certificate for this name in account %s.", name, err, k.GetAccount())
		case arn != "" && certificate == nil:
			add(DomainCertificate, "AWS refuses to create the domain name %s unless the certificate %s exists, and Postern does not have it. "+
				"Create one with `aws acm request-certificate`.", name, arn)
		case arn == "" && r.GetDomainName().GetCertificate() == nil:
			add(DomainCertificate, "AWS refuses to create the domain name %s without a certificate. Give it the ARN of an ACM certificate.", name)
		}
		security := tlspolicy.Policy(d.GetSecurityPolicy())
		if security.OnAWS(false).Min == tls.VersionTLS13 && !v.Settings().GetStrict() {
			add(TLSVersion, "On AWS, %s refuses clients that use TLS 1.2, because its security policy is %s.", name, security)
		}
		// shadowed collects the APIs that would serve a path that AWS reserves.
		var shadowed []string
		for _, rule := range routing.ActiveRules(v, r) {
			if servesReservedPath(v, k, rule.BasePath, rule.API, rule.Stage) {
				shadowed = append(shadowed, rule.API)
			}
		}
		for _, mapping := range routing.ActiveMappings(v, r) {
			api := v.Get(beside(k, statev1.Type_TYPE_REST_API, mapping.GetRestApiId())).GetRestApi()
			if d.DomainNameId == nil && isPrivate(api) && !hasBalancer(v, k) {
				add(RegionalName, "On AWS, a VPC endpoint has no certificate for the regional domain name %s, so clients that call the private "+
					"API %s by this name fail to verify it. Use a private domain name, or a load balancer with the certificate.", name, api.GetId())
			}
			basePath := strings.TrimSuffix("/"+mapping.GetBasePath(), "/(none)")
			if servesReservedPath(v, k, basePath, api.GetId(), mapping.GetStage()) {
				shadowed = append(shadowed, api.GetId())
			}
		}
		slices.Sort(shadowed)
		for _, api := range slices.Compact(shadowed) {
			add(ReservedPath, "On AWS, requests for /ping and /sping of %s never reach API %s, because AWS reserves these paths. "+
				"Use another path.", name, api)
		}
	}
	return found
}

// servesReservedPath reports whether a mapping or a routing rule serves /ping or /sping with a base path or resource of
// that name. basePath is empty or begins with a slash.
func servesReservedPath(v *state.View, domain *statev1.Key, basePath, api, stageName string) bool {
	reserved := func(path string) bool { return path == "/ping" || path == "/sping" }
	if basePath != "" {
		return reserved(basePath)
	}
	stage := v.Get(beside(domain, statev1.Type_TYPE_STAGE, api+"/"+stageName)).GetStage()
	d := v.Get(beside(domain, statev1.Type_TYPE_DEPLOYMENT, api+"/"+stage.GetDeploymentId())).GetDeployment()
	return slices.ContainsFunc(d.GetResources(), func(r *apigatewayv1.Resource) bool {
		return reserved(r.GetPath()) && len(r.GetResourceMethods()) > 0
	})
}

// hasBalancer reports whether the account of a domain name has a load balancer in the name's region. A balancer with the
// name's certificate is the usual way to call a private API by a regional name.
func hasBalancer(v *state.View, domain *statev1.Key) bool {
	for range v.List(statev1.Type_TYPE_LOAD_BALANCER, domain.GetAccount(), domain.GetRegion(), "") {
		return true
	}
	return false
}
