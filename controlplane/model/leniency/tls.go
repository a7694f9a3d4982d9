package leniency

import (
	"crypto/tls"
	"fmt"
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/tlspolicy"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the leniencies of TLS.
const (
	TLSVersion Kind = "tls-version"
	AccessMode Kind = "access-mode"
)

// securityPolicies finds the APIs whose TLS settings refuse clients on AWS that a lenient cluster accepts. In
// strict mode there is nothing to report, because these settings are meant to refuse those clients.
func securityPolicies(v *state.View, within scope) []Finding {
	if v.Settings().GetStrict() {
		return nil
	}
	var found []Finding
	for r := range records(v, statev1.Type_TYPE_REST_API, within) {
		api := r.GetRestApi()
		add := func(kind Kind, format string, args ...any) {
			found = append(found, Finding{Kind: kind, Subject: state.KeyOf(r.GetKey()), Message: fmt.Sprintf(format, args...)})
		}
		security := tlspolicy.Policy(api.GetSecurityPolicy())
		switch versions := security.OnAWS(isPrivate(api)); {
		case versions.Min == tls.VersionTLS13:
			add(TLSVersion, "On AWS, API %s refuses clients that use TLS 1.2, because its security policy is %s.", api.GetId(), security)
		case versions.Max == tls.VersionTLS12 && v.Settings().GetTlsMax() == "1.3":
			add(TLSVersion, "On AWS, API %s refuses clients that require TLS 1.3. To accept them, give the API a security policy "+
				"such as SecurityPolicy_TLS13_1_2_2021_06.", api.GetId())
		}
		switch {
		case api.GetEndpointAccessMode() == "STRICT":
			add(AccessMode, "On AWS, API %s refuses requests whose Host header differs from the name in the TLS handshake, "+
				"because its endpointAccessMode is STRICT.", api.GetId())
		case security.Enhanced() && api.GetEndpointAccessMode() == "":
			add(AccessMode, "AWS refuses the security policy of API %s without an endpointAccessMode. Set it to BASIC or STRICT.", api.GetId())
		}
	}
	return found
}

func isPrivate(api *apigatewayv1.RestApi) bool {
	return slices.Contains(api.GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE")
}
