package trace

import (
	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/backendtls"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// verifyAsIntegration makes the trace check certificates as an integration does. insecure is the integration's
// insecureSkipVerification.
func (t *trace) verifyAsIntegration(insecure bool) {
	t.verifier = &backendtls.Verifier{Insecure: insecure, Strict: t.view.Settings().GetStrict()}
	t.unverified = t.verifier.AcceptsAll()
}

// judgeBackendCertificate reports whether the integration accepts the certificate of a listener, and why.
func (t *trace) judgeBackendCertificate(b *reach.Balancer, l *statev1.Listener) (passes bool, detail string) {
	verifier := *t.verifier
	verifier.Host = t.target.host
	if err := verifier.VerifyListener(balancing.Presented(t.view, b.Record, l)); err != nil {
		return false, err.Error()
	}
	return true, "the integration accepts the listener's certificate"
}
