package balancing

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// DomainCertificateARN returns the ARN of a custom domain name's certificate, or "" if it has none.
func DomainCertificateARN(d *apigatewayv1.DomainName) string {
	return cmp.Or(d.GetCertificateArn(), d.GetRegionalCertificateArn())
}

// DomainCertificate returns the record of the certificate of an account's custom domain name. The record is nil if
// the account has no such certificate. The error says why AWS refuses the certificate: it belongs to another account,
// or does not cover the name. An unknown ARN in the account itself is a placeholder, and is not an error.
func DomainCertificate(v *state.View, account string, d *apigatewayv1.DomainName) (*statev1.Record, error) {
	arn := DomainCertificateARN(d)
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 {
		return nil, nil
	}
	if parts[4] != account {
		return nil, fmt.Errorf("the certificate %s does not belong to account %s", arn, account)
	}
	r := Find(v, account, parts[3], arn)
	detail := r.GetAcmCertificate().GetDetail()
	if detail == nil {
		return nil, nil
	}
	names := append([]string{detail.GetDomainName()}, detail.GetSubjectAlternativeNames()...)
	if loadbalancer.Covering(names, d.GetDomainName()) == "" {
		return r, fmt.Errorf("the certificate %s does not cover the domain name %s", arn, d.GetDomainName())
	}
	return r, nil
}
