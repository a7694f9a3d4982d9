package integration

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/internal/netx"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func clientCertificate(t *testing.T, name string) *edgev1.ClientCertificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return &edgev1.ClientCertificate{Certificate: certificate, PrivateKey: der}
}

// Each stage presents its own certificate, even if the stages take turns calling the same backend.
func TestClientCertificates(t *testing.T) {
	b := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := "nobody"
		if shown := r.TLS.PeerCertificates; len(shown) > 0 {
			name = shown[0].Subject.CommonName
		}
		_, _ = io.WriteString(w, name)
	}))
	b.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	b.StartTLS()
	defer b.Close()
	p := New(Config{Network: netx.Host()})
	defer p.Close()
	in := integrationOf("HTTP_PROXY", b.URL)
	in.TlsConfig = &apigatewayv1.TlsConfig{InsecureSkipVerification: proto.Bool(true)}
	call := func(shown *edgev1.ClientCertificate) (string, Fault, error) {
		r, w := httptest.NewRequest("GET", "https://api.example/prod", nil), httptest.NewRecorder()
		c := &Call{Request: r, Integration: mapping.Compile(in, mapping.API{}), Input: InputOf(r), Certificate: shown}
		c.Input.Path, c.Input.Context = &route.Params{}, contextOf{}
		fault, err := p.Serve(w, c)
		return w.Body.String(), fault, err
	}
	certificates := map[string]*edgev1.ClientCertificate{"nobody": nil, "one": clientCertificate(t, "one"), "two": clientCertificate(t, "two")}
	for range 2 {
		for name, shown := range certificates {
			if saw, fault, err := call(shown); fault != None || saw != name {
				t.Errorf("%s: the backend saw %q; fault %d, %v", name, saw, fault, err)
			}
		}
	}
	if _, fault, err := call(&edgev1.ClientCertificate{Certificate: []byte("x")}); fault != Misconfigured || err == nil {
		t.Errorf("a broken certificate: fault %d, %v", fault, err)
	}
}
