package leniency

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/aws/backendtls"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// These are the leniencies of HTTP integrations.
const (
	PathPlaceholder    Kind = "path-placeholder"
	BackendCertificate Kind = "backend-certificate"
)

// checkPlaceholders reports an HTTP integration whose URI has a placeholder that AWS does not fill.
func (s *served) checkPlaceholders(verb, path string, in *apigatewayv1.Integration) {
	if !strings.HasPrefix(in.GetType(), mapping.HTTP) || !strings.Contains(in.GetUri(), "{") {
		return
	}
	if err := mapping.Compile(in, mapping.API{Variables: s.access.Variables}).Unmapped(); err != nil {
		s.add(PathPlaceholder, s.deployment, "On AWS, %s %s in stage %s of API %s returns 500, because its %v.", verb, path, s.stage, s.api.ID, err)
	}
}

// checkCertificate reports an integration whose backend has a certificate that AWS refuses. Only the certificates of
// simulated load balancers are known before a call.
func (s *served) checkCertificate(verb, path string, in *apigatewayv1.Integration) {
	insecure := in.GetTlsConfig().GetInsecureSkipVerification()
	if !insecure && in.GetConnectionType() != "VPC_LINK" {
		return
	}
	u, err := url.Parse(s.filled(in.GetUri()))
	if err != nil || u.Scheme != "https" {
		return
	}
	certificates := s.linkCertificates(in, cmp.Or(u.Port(), "443"))
	if len(certificates) == 0 {
		if insecure && !s.access.View.Settings().GetStrict() {
			s.add(BackendCertificate, s.deployment, "On AWS, stage %s of API %s returns 500 if the certificate of %s has expired, does not "+
				"cover that name or lacks its root certificate, despite insecureSkipVerification. Strict mode checks the certificate.",
				s.stage, s.api.ID, u.Hostname())
		}
		return
	}
	verifier := backendtls.Verifier{Host: u.Hostname(), Insecure: insecure, Strict: true}
	if err := verifier.VerifyListener(certificates); err != nil {
		s.add(BackendCertificate, s.deployment, "On AWS, %s %s in stage %s of API %s returns 500, because %v.", verb, path, s.stage, s.api.ID, err)
	}
}

// linkCertificates returns the certificates on a port of the simulated load balancer that an integration calls.
func (s *served) linkCertificates(in *apigatewayv1.Integration, port string) []*edgev1.BalancerCertificate {
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil || in.GetConnectionType() != "VPC_LINK" {
		return nil
	}
	return s.destination(in).Certificates(uint16(number))
}

// destination returns the load balancer behind an integration's VPC link, or the zero value if there is none.
func (s *served) destination(in *apigatewayv1.Integration) loadbalancer.Destination {
	v := s.access.View
	id := s.filled(in.GetConnectionId())
	if s.links[id] == nil {
		s.links[id] = reach.Link(v, reach.FindLink(v, s.api.Account, s.api.Region, id))
	}
	to, err := loadbalancer.Compile(v.Settings().GetLoadBalancers()).Resolve(id, s.links[id], s.filled(in.GetIntegrationTarget()))
	if err != nil {
		return loadbalancer.Destination{}
	}
	return to
}

// filled returns text with the stage's variables, or "" if a variable is missing.
func (s *served) filled(text string) string {
	text, _ = mapping.FillVariables(text, s.access.Variables)
	return text
}
