package integration

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/netx"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// issue returns a certificate for 127.0.0.1 after edit has changed it, with its issuer's chain. If issuer is nil, the
// certificate is self-signed.
func issue(t *testing.T, issuer *tls.Certificate, edit func(*x509.Certificate)) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: rand.Text()},
		IPAddresses:  []net.IP{{127, 0, 0, 1}},
		NotAfter:     time.Now().Add(time.Hour),
	}
	edit(template)
	issuer = cmp.Or(issuer, &tls.Certificate{Leaf: template, PrivateKey: key})
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: append([][]byte{der}, issuer.Certificate...), PrivateKey: key, Leaf: leaf}
}

func TestBackendCertificates(t *testing.T) {
	plain := func(*x509.Certificate) {}
	authority := func(usage x509.KeyUsage) *tls.Certificate {
		return issue(t, nil, func(c *x509.Certificate) {
			c.IsCA = true
			c.BasicConstraintsValid = true
			c.KeyUsage = usage
		})
	}
	public := authority(x509.KeyUsageCertSign)
	private := authority(x509.KeyUsageCertSign)
	rootless := issue(t, private, plain)
	rootless.Certificate = rootless.Certificate[:1]
	roots := x509.NewCertPool()
	roots.AddCert(public.Leaf)
	for name, c := range map[string]struct {
		shown              *tls.Certificate
		verified, insecure Fault
	}{
		"public CA":             {issue(t, public, plain), None, None},
		"private CA":            {issue(t, private, plain), Misconfigured, None},
		"self-signed":           {issue(t, nil, plain), Misconfigured, None},
		"without its root":      {rootless, Misconfigured, Misconfigured},
		"root without keyUsage": {issue(t, authority(0), plain), Misconfigured, Misconfigured},
		"another host":          {issue(t, public, func(c *x509.Certificate) { c.IPAddresses = nil }), Misconfigured, Misconfigured},
		"expired": {
			issue(t, public, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }), Misconfigured, Misconfigured,
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := httptest.NewUnstartedServer(http.NotFoundHandler())
			b.TLS = &tls.Config{Certificates: []tls.Certificate{*c.shown}}
			b.StartTLS()
			defer b.Close()
			p := New(Config{Network: netx.Host(), RootCAs: roots})
			defer p.Close()
			// The weakest check comes first, so that a stronger one would pass if it reused the connection.
			for _, mode := range []struct {
				insecure, strict bool
				want             Fault
			}{{true, false, None}, {true, true, c.insecure}, {false, true, c.verified}, {false, false, c.verified}} {
				in := integrationOf("HTTP_PROXY", b.URL)
				in.TlsConfig = &apigatewayv1.TlsConfig{InsecureSkipVerification: &mode.insecure}
				r := httptest.NewRequest("GET", "https://api.example/prod", nil)
				call := &Call{Request: r, Integration: mapping.Compile(in, mapping.API{}), Input: InputOf(r)}
				call.Input.Strict = mode.strict
				if got, err := p.Serve(httptest.NewRecorder(), call); got != mode.want {
					t.Errorf("%+v: got the fault %d (%v)", mode, got, err)
				}
			}
		})
	}
}
