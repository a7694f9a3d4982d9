package cli

import (
	"context"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Held describes a certificate that a process holds, for the output of the certificates and status
// commands.
type Held struct {
	Holder     string `json:"holder"`
	Kind       string `json:"kind,omitempty"`
	Name       string `json:"name,omitempty"`
	Issuer     string `json:"issuer,omitempty"`
	File       string `json:"file,omitempty"`
	Expires    string `json:"expires,omitempty"`
	Advice     string `json:"advice,omitempty"`
	Unanswered string `json:"unanswered,omitempty"`
}

// Certificates returns the certificates of all processes of a cluster.
func Certificates(ctx context.Context, client adminv1.AdminClient, now time.Time) ([]Held, error) {
	answer, err := client.ListCertificates(ctx, &adminv1.ListCertificatesRequest{})
	if err != nil {
		return nil, err
	}
	all := []Held{}
	for _, h := range answer.GetHolders() {
		holder := strings.Replace(h.GetRole(), "server", "node", 1) + " " + h.GetId()
		if h.GetUnanswered() != "" {
			all = append(all, Held{Holder: holder, Unanswered: h.GetUnanswered()})
		}
		for _, c := range h.GetCertificates() {
			all = append(all, DescribeCertificate(holder, h.GetRole(), c, now))
		}
	}
	return all, nil
}

// DescribeCertificate converts a certificate to its output form. If the certificate expires soon, the
// result includes advice on how to renew it.
func DescribeCertificate(holder, role string, c *syncv1.Certificate, now time.Time) Held {
	ends := time.Unix(c.GetEnds(), 0)
	h := Held{Holder: holder, Kind: c.GetKind(), Name: c.GetSubject(), Issuer: c.GetIssuer(), File: c.GetFile(), Expires: Timestamp(ends)}
	if now.Add(pki.Soon).Before(ends) {
		return h
	}
	switch {
	case role == "client":
		h.Advice = "copy ca.pem from a node"
	case c.GetKind() == pki.KindCA:
		h.Advice = "replace the CA: postern admin rotate-ca"
	case c.GetKind() == pki.KindServing:
		h.Advice = "a node renews it: see the edge's log for what keeps it from that"
	case role == string(pki.RoleServer):
		h.Advice = "it renews itself: see the node's log for what keeps it from that"
	default:
		h.Advice = "issue another: postern admin certificate " + holder
	}
	return h
}

// EndingSoon returns the cluster's certificates that expire soon or otherwise need attention. The result
// only supplements the status, so EndingSoon ignores errors and uses a short timeout.
func EndingSoon(ctx context.Context, client adminv1.AdminClient) (soon []Held) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	all, _ := Certificates(ctx, client, time.Now())
	for _, h := range all {
		if h.Advice != "" {
			soon = append(soon, h)
		}
	}
	return soon
}
